//! Converts fred's frames to the values that the server sent.

use fred::error::Error;
use fred::types::{Resp3Frame, Value};

/// Converts a frame from fred's `custom_raw`. An error reply becomes an `Err`.
///
/// `leasehold` uses this too. It is not a part of the stable API.
///
/// # Errors
///
/// Fails if the reply is an error, or contains one.
pub fn frame_to_value(mut frame: Resp3Frame) -> Result<Value, Error> {
    remove_push_prefixes(&mut frame);
    Value::try_from(frame)
}

/// In RESP2, fred turns every list that looks like a pub/sub message into a push frame, at any depth, and inserts the
/// value `pubsub` at its start. A server never nests push frames in a reply, so each of them has that extra value.
fn remove_push_prefixes(frame: &mut Resp3Frame) {
    if let Resp3Frame::Push { data, .. } = frame
        && !data.is_empty()
    {
        data.remove(0);
    }
    if let Resp3Frame::Array { data, .. } | Resp3Frame::Push { data, .. } = frame {
        data.iter_mut().for_each(remove_push_prefixes);
    }
}
