//! Gives scripts the code blocks of a page. They run it through `tests/manual/extract`, which describes its arguments.

mod blocks;

use std::error::Error;
use std::{env, fs};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let [page, tag, targets @ ..] = &arguments[..] else {
        return Err("usage: extract PAGE TAG [--all | FILE...]".into());
    };
    let text = fs::read_to_string(page).map_err(|error| format!("cannot read {page}: {error}"))?;
    let mut blocks = blocks::blocks(text.lines());
    blocks.retain(|block| block.tags.contains(&tag.as_str()));
    let mut texts = blocks.iter().map(|block| block.lines.join("\n") + "\n");
    match targets {
        [] => print!("{}", texts.next().ok_or(format!("{page} has no `{tag}` block"))?),
        [option] if option == "--all" => texts.for_each(|text| print!("{text}\0")),
        files if files.len() == blocks.len() => {
            files.iter().zip(texts).try_for_each(|(file, text)| fs::write(file, text))?;
        }
        files => {
            let lines: Vec<_> = blocks.iter().map(|block| block.line).collect();
            let expected = files.len();
            return Err(
                format!("expected {expected} `{tag}` blocks in {page}, but they start at {lines:?}").into()
            );
        }
    }
    Ok(())
}
