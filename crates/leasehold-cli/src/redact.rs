//! Keeps secrets out of error messages.
//!
//! Any value can be a password, a URL or a private key in the wrong place, and errors end up in logs and in cron's
//! mail. Rejected input is therefore quoted only if it looks like a name or a path.

use std::path::Path;

use clap::error::{ContextKind, ContextValue, ErrorKind};

const HIDDEN: &str = "<hidden>";

/// Whether `text` looks like a mistyped option, subcommand or configuration key.
fn is_name(text: &str) -> bool {
    text.len() <= 3 || (text.len() <= 24 && text.chars().all(|c| c.is_ascii_alphabetic() || "-_".contains(c)))
}

pub(crate) fn is_pem(text: &str) -> bool {
    text.contains("-----BEGIN") || text.contains("-----END")
}

/// Whether `path` is clearly a path: it or one of its directories exists, or it has a common extension.
pub(crate) fn is_path(path: &Path) -> bool {
    const EXTENSIONS: [&str; 6] = ["pem", "crt", "cer", "key", "toml", "txt"];
    // Ignore the root directory, because base64 text can begin with a slash.
    path.ancestors().any(|ancestor| ancestor.parent().is_some() && ancestor.exists())
        || (path.extension().is_some_and(|extension| EXTENSIONS.iter().any(|usual| extension == *usual))
            && !path.to_string_lossy().contains([':', '=', '\n']))
}

/// Cuts a program's name after an `=` and, unless it names a file, after its first word. The rest may be the value of a
/// variable, or arguments.
pub(crate) fn program_name(name: &str, is_file: bool) -> String {
    match name.char_indices().find(|(_, c)| *c == '=' || (c.is_whitespace() && !is_file)) {
        Some((end, '=')) => format!("{}=...", &name[..end]),
        Some((end, _)) => format!("{} ...", &name[..end]),
        None => name.to_owned(),
    }
}

/// Removes the rejected input from a command-line error. The option's name and the cause remain.
pub(crate) fn usage_error(mut error: clap::Error) -> clap::Error {
    let kind = match error.kind() {
        ErrorKind::UnknownArgument => ContextKind::InvalidArg,
        ErrorKind::InvalidSubcommand => ContextKind::InvalidSubcommand,
        _ => ContextKind::InvalidValue,
    };
    let Some(ContextValue::String(input)) = error.get(kind) else { return error };
    let mistyped_name = match kind {
        ContextKind::InvalidArg => input.starts_with('-') && is_name(input),
        ContextKind::InvalidSubcommand => is_name(input),
        _ => false,
    };
    if input.is_empty() || mistyped_name {
        return error;
    }
    let tip = is_pem(input).then_some("the argument is PEM text: save it to a file and give its path");
    error.insert(kind, ContextValue::String(HIDDEN.to_owned()));
    // clap's own tips quote the input.
    error.remove(ContextKind::Suggested);
    if let Some(tip) = tip {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Describes an error in the configuration file without the value, which serde's messages quote.
pub(crate) fn config_error(error: &toml::de::Error) -> String {
    let message = error.message();
    let (found, expected) = message.rsplit_once(", expected ").unwrap_or((message, "another value"));
    if let Some(key) = found.strip_prefix("unknown field ") {
        let key = if is_name(key.trim_matches('`')) { key } else { HIDDEN };
        format!("unknown field {key}, expected {expected}")
    } else if found.starts_with("invalid type") || found.starts_with("invalid value") {
        format!("invalid value, expected {expected}; strings need quotes")
    } else {
        message.to_owned()
    }
}

/// Removes the arguments from a server's "unknown command" error. For `AUTH`, they are the credentials.
pub(crate) fn server_error(message: &str) -> &str {
    message.split_once(", with args beginning with").map_or(message, |(error, _)| error)
}
