//! The format of a fenced object: a header line with the mark, followed by the content.
//!
//! The mark is in the body rather than the metadata because S3's `ETag` is a digest of the body alone. A
//! claim that changed only metadata would keep the `ETag`, and the older holder's conditional put would
//! succeed. For the same reason, every put has a unique ID in the header.

use bytes::Bytes;

use crate::token::Token;

const MAGIC: &[u8] = b"leasehold-fence/1 ";

/// The maximum length of the header line.
const MAX_LINE: usize = 4096;

/// The maximum length of a resource name. Encoding can triple it, and the header must fit in [`MAX_LINE`].
pub(super) const MAX_NAME_BYTES: usize = 1024;

/// The parsed body of a fenced object.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Envelope {
    pub(super) token: Token,
    /// `<claim ID>-<handle ID>-<attempt>-<generation>`. A stored ID may lack the generation.
    pub(super) put_id: String,
    /// `None` if the object was created by a claim and never written, or its content was deleted.
    pub(super) content: Option<Bytes>,
}

impl Envelope {
    /// Returns the ID of the claim under which the object was written.
    pub(super) fn claim_id(&self) -> &str {
        self.put_id.split('-').next().unwrap_or_default()
    }

    /// Returns the ID of the handle that wrote the object.
    pub(super) fn handle_id(&self) -> &str {
        self.put_id.split('-').nth(1).unwrap_or_default()
    }

    /// Returns the number of puts that were applied since the claim.
    pub(super) fn generation(&self) -> u64 {
        self.put_id.split('-').nth(3).and_then(|generation| generation.parse().ok()).unwrap_or(0)
    }

    pub(super) fn header(&self) -> Bytes {
        let state = if self.content.is_some() { "present" } else { "absent" };
        let magic = String::from_utf8_lossy(MAGIC);
        format!("{magic}{} {} {state}\n", self.token, self.put_id).into()
    }

    /// Returns `None` if the body has no valid header, which means that the object is not fenced.
    pub(super) fn parse(body: &Bytes) -> Option<Self> {
        let line = body.strip_prefix(MAGIC)?;
        let end = line.iter().take(MAX_LINE).position(|byte| *byte == b'\n')?;
        // An editor or a transfer in text mode may have changed the line ending, which must not remove the mark.
        let header = std::str::from_utf8(&line[..end]).ok()?.trim_end_matches('\r');
        let mut fields = header.split(' ');
        let token = fields.next()?.parse().ok()?;
        let put_id = fields.next()?.to_owned();
        let content = match fields.next()? {
            "present" => Some(body.slice(MAGIC.len() + end + 1..)),
            "absent" => None,
            _ => return None,
        };
        fields.next().is_none().then_some(Self { token, put_id, content })
    }
}

/// Strips the header line from the body of a fenced object, for clients that only read.
///
/// Returns `None` if the object was claimed but never written, or if its content was
/// [deleted](crate::FencedObject::delete). Returns the whole body if the object is not fenced.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let body = "leasehold-fence/1 reports@7:01010101010101010101010101010101 a-b-1 present\nhello";
/// assert_eq!(content_of(&body.into()).unwrap(), "hello");
/// assert_eq!(content_of(&"not fenced".into()).unwrap(), "not fenced");
/// # Ok(()) }
/// ```
#[must_use]
pub fn content_of(body: &Bytes) -> Option<Bytes> {
    match Envelope::parse(body) {
        Some(envelope) => envelope.content,
        None => Some(body.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_round_trips_and_is_stripped() {
        let token = Token::new("a b\n", 7, [1; 16]).unwrap();
        for content in [None, Some(Bytes::new()), Some(Bytes::from_static(b"x\ny"))] {
            let envelope = Envelope { token: token.clone(), put_id: "1-2".into(), content: content.clone() };
            let body: Bytes = [envelope.header(), content.clone().unwrap_or_default()].concat().into();
            assert_eq!(Envelope::parse(&body), Some(envelope));
            assert_eq!(content_of(&body), content);
        }
        let unfenced = [
            "",
            "plain",
            "leasehold-fence/1 ",
            "leasehold-fence/1 x y present\n",
            "leasehold-fence/1 \n",
            "leasehold-fence/1 a@7:01010101010101010101010101010101 1 perhaps\n",
            "leasehold-fence/1 a@7:01010101010101010101010101010101 1 present more\n",
        ];
        for unfenced in unfenced {
            let body = Bytes::from_static(unfenced.as_bytes());
            assert_eq!(content_of(&body), Some(body));
        }
    }
}
