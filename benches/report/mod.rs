//! Generates `docs/reference/benchmarks.md`, its plots and the README's table from `benches/page.md` and the saved
//! results.

mod draw;
mod lines;
mod page;
mod ranking;
mod readme;
mod stalls;
mod style;
mod targets;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::figures::BENCHMARKS;
use crate::measure::{Failure, Plot, Results};

/// The location of the report: the repository, or `target/quick-report` for a quick run.
pub(crate) struct Report {
    root: PathBuf,
}

impl Report {
    pub(crate) fn new(quick: bool) -> Self {
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        Self { root: if quick { repository.join("target/quick-report") } else { repository } }
    }

    /// Returns the path of a benchmark's saved results.
    pub(crate) fn results_path(&self, benchmark: &str) -> PathBuf {
        self.root.join("benches/measured").join(benchmark).with_extension("json")
    }

    /// Writes the report from all saved results, prints the targets, and returns the path of the page.
    pub(crate) fn write(&self) -> Result<PathBuf, Failure> {
        let mut sections = Vec::new();
        for benchmark in &BENCHMARKS {
            // The page shows a benchmark without saved results as not measured.
            if let Ok(text) = fs::read_to_string(self.results_path(benchmark.name)) {
                sections.push(serde_json::from_str::<Results>(&text)?);
            }
        }
        let images = self.root.join("docs/images");
        fs::create_dir_all(&images)?;
        let mut panels: BTreeMap<&str, Vec<&Plot>> = BTreeMap::new();
        for plot in sections.iter().flat_map(|results| &results.plots) {
            panels.entry(&plot.name).or_default().push(plot);
        }
        for (name, plots) in panels {
            draw::render(&plots, &images.join(name).with_extension("svg"))?;
        }
        for curves in sections.iter().flat_map(|results| &results.curves) {
            draw::render_curves(curves, &images.join(&curves.name).with_extension("svg"))?;
        }
        let reference = self.root.join("docs/reference");
        fs::create_dir_all(&reference)?;
        let file = reference.join("benchmarks.md");
        let template = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/page.md"))?;
        fs::write(&file, page::page(&template, &sections))?;
        let readme = self.root.join("README.md");
        if let Ok(text) = fs::read_to_string(&readme) {
            fs::write(&readme, readme::update(&text, &sections)?)?;
        }
        println!("\n{}", targets::table(&sections));
        Ok(file)
    }
}

/// Saves a benchmark's results.
pub(crate) fn save(results: &Results, file: &Path) -> Result<(), Failure> {
    if let Some(dir) = file.parent() {
        fs::create_dir_all(dir)?;
    }
    Ok(fs::write(file, serde_json::to_string_pretty(results)? + "\n")?)
}
