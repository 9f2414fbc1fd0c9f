//! Prints an instance's warnings and errors as status lines, which the parent counts.

use log::{Level, LevelFilter, Log, Metadata, Record};

use crate::Result;

pub(crate) fn report_to_parent() -> Result<()> {
    tracing_subscriber::fmt().with_max_level(tracing_subscriber::filter::LevelFilter::WARN).init();
    // The Redis client logs through `log`. With its default features, `tracing-subscriber` would print those records too.
    log::set_max_level(LevelFilter::Warn);
    Ok(log::set_logger(&Logger).map_err(|error| error.to_string())?)
}

struct Logger;

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= Level::Warn
    }

    fn log(&self, record: &Record<'_>) {
        println!("{} {}: {}", record.level(), record.target(), record.args());
    }

    fn flush(&self) {}
}
