//! Decides whether the model and the real server have sent the same frames.

use leasehold_testkit::Reply;

use crate::Output;
use crate::commands::bulk;

pub(super) fn agree(model: &[Output], real: &[Output]) -> bool {
    model.len() == real.len()
        && model.iter().zip(real).all(|pair| match pair {
            (Output::Frame(model), Output::Frame(real)) => replies_agree(model, real),
            (model, real) => model == real,
        })
}

fn replies_agree(model: &Reply, real: &Reply) -> bool {
    match (model, real) {
        (Reply::Error(model), Reply::Error(real)) => {
            let model = leading_text(model);
            let real = leading_text(real);
            // The model omits the advice at the end of some errors. A code alone is not enough to agree.
            real == model || (model.contains(' ') && real.starts_with(&model))
        }
        (Reply::Array(model), Reply::Array(real)) => {
            model.len() == real.len()
                && model.iter().zip(real).all(|(model, real)| replies_agree(model, real))
        }
        _ => model == real,
    }
}

/// Removes the digest of a script and its line numbers from an error.
fn leading_text(error: &str) -> String {
    let error = error.rsplit_once(" script: ").map_or(error, |(text, _)| text);
    let parts = error.split("user_script:").map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit()));
    parts.collect::<String>().trim_end().to_owned()
}

/// Keeps what the model also reports of a reply to `CLUSTER SLOTS`: the address of each node, without its ID.
pub(super) fn without_node_ids(slots: &Reply) -> Reply {
    let address = |item| match item {
        Reply::Array(node) => Reply::Array(node.into_iter().take(2).collect()),
        bound => bound,
    };
    let range = |range: Reply| Reply::Array(range.array().into_iter().map(address).collect());
    Reply::Array(slots.array().into_iter().map(range).collect())
}

/// Keeps what the model also reports of a reply to `SENTINEL MASTER`.
pub(super) fn modeled_fields(primary: &Reply) -> Reply {
    let modeled = |pair: &[Reply]| match &*pair[0].text() {
        "name" | "ip" | "port" | "flags" | "down-after-milliseconds" | "config-epoch" | "num-slaves" => {
            pair.to_vec()
        }
        // The value depends on real time.
        "last-ok-ping-reply" => vec![pair[0].clone(), bulk("0")],
        _ => Vec::new(),
    };
    Reply::Array(primary.array().chunks(2).flat_map(modeled).collect())
}
