//! The layout of the help and of the manual pages.
//!
//! The help of a command has its purpose, its examples, its own options, and then the details. These parts come from
//! the definition of the command:
//!
//! - The doc comment starts with the purpose. A paragraph that ends with a colon is a heading, and the details start at
//!   the first heading.
//! - `before_help` has the [`examples`].
//! - `after_long_help` can have a [`section`] whose lines must not be rewrapped. It comes first among the details.
//!
//! `-h` gives each option one line, which is the first paragraph of its doc comment.
//!
//! Only the top-level command describes the global options.

use clap::builder::Styles;
use clap::{Arg, Command};

/// clap's default template, with `before_help` moved below the usage line.
const TEMPLATE: &str = "{about-with-newline}\n{usage-heading} {usage}\n\n{before-help}{all-args}{after-help}";

const GLOBAL_OPTIONS_NOTE: &str = "Every subcommand also accepts the options for the server and for logging. \
    `leasehold --help` describes them, and the formats of values such as TIME.";

/// Formats the examples of a command. Each has a description and a line for the shell.
pub(super) fn examples(examples: &[(&str, &str)]) -> String {
    let title = if examples.len() == 1 { "Example:" } else { "Examples:" };
    let examples: Vec<_> =
        examples.iter().map(|(description, line)| format!("  # {description}\n  {line}")).collect();
    section(title, &examples.join("\n\n"))
}

pub(super) fn section(title: &str, lines: &str) -> String {
    format!("{}\n{lines}", heading(title))
}

/// Arranges the text of `root` and of all its subcommands for `-h` and `--help`.
pub(super) fn for_terminal(root: Command) -> Command {
    move_details_below_options(hide_global_options_in_subcommands(root))
}

/// Leaves an option's environment variable out of `-h`, where it would not fit into the line.
fn move_variable_to_long_help(arg: Arg) -> Arg {
    let Some(variable) = arg.get_env().filter(|_| !arg.is_hide_env_set()) else { return arg };
    let text = arg.get_long_help().or(arg.get_help()).map(ToString::to_string).unwrap_or_default();
    let text = format!("{text}\n\n[env: {}]", variable.display());
    arg.long_help(text).hide_env(true)
}

/// Arranges the text of `root` and of all its subcommands for the manual pages.
pub(crate) fn for_manual(root: Command) -> Command {
    move_text_into_description(hide_global_options_in_subcommands(root))
}

fn hide_global_options_in_subcommands(root: Command) -> Command {
    // clap copies a global option into a subcommand only if the subcommand has no option with that ID.
    let hidden: Vec<Arg> =
        root.get_arguments().filter(|arg| arg.is_global_set()).map(|arg| arg.clone().hide(true)).collect();
    root.mut_subcommands(|subcommand| refer_to_global_options(subcommand.args(&hidden)))
}

fn refer_to_global_options(subcommand: Command) -> Command {
    subcommand.after_help(GLOBAL_OPTIONS_NOTE).mut_subcommands(refer_to_global_options)
}

fn move_details_below_options(command: Command) -> Command {
    let Description { purpose, mut details } = Description::of(&command);
    details.extend(command.get_after_help().map(ToString::to_string));
    command
        .mut_args(move_variable_to_long_help)
        .help_template(TEMPLATE)
        .long_about(purpose.join("\n\n"))
        .after_long_help(details.join("\n\n"))
        .mut_subcommands(move_details_below_options)
}

/// `clap_mangen` omits `before_help`, and would put `after_help` into a section named EXTRA.
fn move_text_into_description(command: Command) -> Command {
    let Description { purpose: mut paragraphs, details } = Description::of(&command);
    paragraphs.extend(command.get_before_help().map(ToString::to_string));
    paragraphs.extend(details);
    paragraphs.extend(command.get_after_help().map(ToString::to_string));
    command
        .long_about(paragraphs.join("\n\n"))
        .after_help(None)
        .after_long_help(None)
        .mut_subcommands(move_text_into_description)
}

/// The paragraphs of a command's doc comment.
struct Description {
    purpose: Vec<String>,
    details: Vec<String>,
}

impl Description {
    fn of(command: &Command) -> Self {
        let text = command.get_long_about().or(command.get_about());
        let text = text.map(ToString::to_string).unwrap_or_default();
        let mut purpose = Vec::new();
        let mut details = Vec::new();
        for paragraph in text.split("\n\n") {
            if paragraph.ends_with(':') {
                details.push(heading(paragraph));
            } else if details.is_empty() {
                purpose.push(paragraph.to_owned());
            } else {
                details.push(paragraph.to_owned());
            }
        }
        details.splice(..0, command.get_after_long_help().map(ToString::to_string));
        Self { purpose, details }
    }
}

/// Styles `text` like clap's own headings. clap removes the style if the output is not a terminal.
fn heading(text: &str) -> String {
    let style = *Styles::default().get_header();
    format!("{style}{text}{style:#}")
}
