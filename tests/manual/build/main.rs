//! Writes the examples of the documentation to `OUT_DIR`: all with a call of `tokio::spawn` for each async function,
//! and the whole programs also in a form that the tests can run.

mod adaptations;
mod blocks;
mod extract;
mod programs;
mod spawn;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs};

use quote::{format_ident, quote};

use crate::adaptations::RECIPES;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    let root = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?).join("../..");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let mut modules = Vec::new();
    let mut spawned = Vec::new();
    let mut programs = programs::Programs::default();
    for source in sources(&root)? {
        for example in extract::examples(&root, &source)? {
            if example.is_program {
                programs.add(&source, &example, &out)?;
            }
            let place = format!("{source}:{}", example.line);
            let (code, functions) =
                spawn::add_spawn_calls(&example.code).map_err(|error| format!("{place}: {error}"))?;
            if functions.is_empty() {
                continue;
            }
            // Each example has its own file, so that a compiler error names it.
            let name = format_ident!("{}", place.replace(|c: char| !c.is_ascii_alphanumeric(), "_"));
            let file = out.join(format!("{name}.rs")).display().to_string();
            fs::write(&file, quote!(fn example() -> impl Sized #code).to_string())?;
            modules.push(quote!(mod #name { include!(#file); }));
            spawned.extend(functions.iter().map(|function| quote!((#source, #function))));
        }
    }
    programs.write(&out)?;
    fs::write(out.join("containers.rs"), extract::container_tests(&root)?)?;
    for recipe in RECIPES {
        fs::write(out.join(format!("{}.rs", recipe.name)), programs::recipe(&root, recipe)?)?;
    }
    let index = quote! {
        #(#modules)*
        pub const SPAWNED: &[(&str, &str)] = &[#(#spawned),*];
    };
    Ok(fs::write(out.join("examples.rs"), index.to_string())?)
}

/// Returns the files that can contain examples, relative to `root`.
fn sources(root: &Path) -> Result<Vec<String>> {
    let mut paths = ["README.md", "docs", "crates/leasehold-fencing/src"].map(str::to_owned).to_vec();
    let readmes = children(root, "crates")?.into_iter().map(|package| format!("{package}/README.md"));
    paths.extend(readmes.filter(|readme| root.join(readme).exists()));
    for path in &paths {
        println!("cargo::rerun-if-changed={}", root.join(path).display());
    }

    let mut files = Vec::new();
    while let Some(path) = paths.pop() {
        if root.join(&path).is_dir() {
            paths.extend(children(root, &path)?);
        } else {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

fn children(root: &Path, directory: &str) -> Result<Vec<String>> {
    let entries = fs::read_dir(root.join(directory))?;
    entries.map(|entry| Ok(format!("{directory}/{}", entry?.file_name().display()))).collect()
}
