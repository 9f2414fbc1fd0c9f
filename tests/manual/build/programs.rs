//! Generates the modules of the binary `manual-programs`, and the list of programs for the tests.

use std::fs;
use std::path::Path;

use quote::{format_ident, quote};

use crate::Result;
use crate::adaptations::{ADAPTATIONS, Adaptation};
use crate::extract::{self, Example};

#[derive(Default)]
pub(crate) struct Programs {
    names: Vec<&'static str>,
    /// The page and line of each program that has no adaptation.
    untested: Vec<String>,
}

impl Programs {
    /// Writes the module of the next program of the page `source`.
    pub(crate) fn add(&mut self, source: &str, example: &Example, out: &Path) -> Result<()> {
        let place = format!("{source}:{}", example.line);
        let mut unused = ADAPTATIONS.iter().filter(|adaptation| !self.names.contains(&adaptation.name));
        let Some(adaptation) = unused.find(|adaptation| adaptation.source == source) else {
            self.untested.push(place);
            return Ok(());
        };
        // This fails only the program's own tests. The program must not run, because it may have the page's address.
        let code = adapt(&example.code, adaptation).unwrap_or_else(|missing| {
            let message = format!("{place} lacks the text `{missing}`, which the tests replace");
            quote!(
                fn main() {
                    panic!("{}", #message)
                }
            )
            .to_string()
        });
        self.names.push(adaptation.name);
        Ok(fs::write(out.join(format!("{}.rs", adaptation.name)), code)?)
    }

    pub(crate) fn write(&self, out: &Path) -> Result<()> {
        let Self { names, untested } = self;
        let identifiers: Vec<_> = names.iter().map(|name| format_ident!("{name}")).collect();
        let modules = quote! {
            #(mod #identifiers {
                include!(concat!(env!("OUT_DIR"), "/", #names, ".rs"));
                pub fn run_main() -> std::process::ExitCode { std::process::Termination::report(main()) }
            })*
            pub const ALL: &[(&str, fn() -> std::process::ExitCode)] = &[#((#names, #identifiers::run_main)),*];
        };
        fs::write(out.join("programs.rs"), modules.to_string())?;
        let list = quote! {
            #[derive(Debug, Clone, Copy)]
            #[deny(dead_code, reason = "every program of the manual needs a test")]
            enum Program { #(#identifiers),* }
            const UNTESTED: &[&str] = &[#(#untested),*];
        };
        Ok(fs::write(out.join("list.rs"), list.to_string())?)
    }
}

/// Returns the first example of a page, for a test that calls its functions.
pub(crate) fn recipe(root: &Path, recipe: &Adaptation) -> Result<String> {
    let source = recipe.source;
    let examples = extract::examples(root, source)?;
    let example = examples.first().ok_or(format!("{source} has no example"))?;
    Ok(replace(&example.code, recipe).map_err(|missing| format!("{source} lacks the text `{missing}`"))?)
}

/// Applies the replacements, or returns the first text that is missing.
fn replace(code: &str, adaptation: &Adaptation) -> std::result::Result<String, &'static str> {
    let mut code = code.to_owned();
    for &(text, replacement) in adaptation.replacements {
        if !code.contains(text) {
            return Err(text);
        }
        code = code.replace(text, &replacement.replace('$', text));
    }
    Ok(code)
}

/// Like [`replace`], but also adds a missing `main`.
fn adapt(code: &str, adaptation: &Adaptation) -> std::result::Result<String, &'static str> {
    let mut code = replace(code, adaptation)?;
    if !code.contains("fn main()") {
        // Such a file asks its reader for a subscriber. A whole program gets none, because it must install its own.
        code += "#[tokio::main] async fn main() { tracing_subscriber::fmt().init(); start().await.unwrap() }";
    }
    Ok(code)
}
