//! `top`: a live table in the terminal.

mod draw;
mod layout;
mod table;

use std::io::{self, IsTerminal as _};
use std::pin::pin;

use crossterm::event::{self, Event, KeyEvent, KeyEventKind};
use ratatui::DefaultTerminal;
use tokio::sync::mpsc::{self, Receiver};
use tokio::time::sleep;

use self::table::Table;
use super::poller::Poller;
use crate::args::Top;
use crate::exit::{self, ExitResult, Failure};
use crate::log;
use crate::platform::{BlockedSignals, Signals, next_fatal};
use crate::settings::Settings;

pub(crate) async fn top(settings: &Settings, top: &Top, blocked: BlockedSignals) -> ExitResult {
    if !io::stdout().is_terminal() || !io::stdin().is_terminal() {
        return Err(Failure::usage("top needs a terminal; `list` and `watch` do not"));
    }
    let signals = blocked.listen()?;
    let mut poller = Poller::new(settings, top.pattern.as_deref(), top.values.show);
    let mut screen =
        Screen::open(signals).map_err(|error| Failure::system("cannot use the terminal", error))?;
    settings.url().address().clone_into(&mut screen.table.address);
    screen.table.scanning = true;
    let mut is_first_poll = true;
    loop {
        match screen.run_until(Box::pin(poller.poll())).await {
            Ok(Ok(failures)) => {
                // A shard that has failed is not retried during the first scan, so its error stays.
                let earlier = screen.table.error.take().filter(|_| screen.table.scanning);
                screen.table.set_rows(poller.rows());
                let failure = failures.into_iter().next().or_else(|| poller.denied());
                screen.table.error = failure.map(|failure| failure.text).or(earlier);
            }
            // The error is printed after the screen has been restored.
            Ok(Err(failure)) if is_first_poll => return Err(failure),
            Ok(Err(failure)) => screen.table.error = Some(failure.text),
            Err(result) => return result,
        }
        is_first_poll = false;
        screen.table.scanning = poller.is_in_first_scan();
        if !screen.table.scanning
            && let Err(result) = screen.run_until(sleep(top.every)).await
        {
            return result;
        }
    }
}

/// The terminal in full-screen mode. Dropping this restores the previous mode.
struct Screen {
    terminal: DefaultTerminal,
    keys: Receiver<Option<KeyEvent>>,
    signals: Signals,
    table: Table,
}

impl Screen {
    fn open(signals: Signals) -> io::Result<Self> {
        let terminal = ratatui::try_init()?;
        // Log lines would corrupt the table.
        log::mute(true);
        let (sender, keys) = mpsc::channel(16);
        // A blocking read cannot be cancelled, so this thread runs until the process exits.
        std::thread::spawn(move || {
            while let Ok(event) = event::read() {
                let key = match event {
                    Event::Key(key) if key.kind != KeyEventKind::Release => Some(key),
                    Event::Resize(..) => None,
                    _ => continue,
                };
                if sender.blocking_send(key).is_err() {
                    break;
                }
            }
        });
        Ok(Self { terminal, keys, signals, table: Table::default() })
    }

    /// Draws the table and handles keys until `work` completes. Returns `Err` if the command should exit.
    async fn run_until<T>(&mut self, work: impl Future<Output = T>) -> Result<T, ExitResult> {
        let mut work = pin!(work);
        loop {
            let drawn = self.terminal.draw(|frame| draw::draw(frame, &mut self.table));
            drawn.map_err(|error| Err(Failure::system("cannot use the terminal", error)))?;
            tokio::select! {
                done = &mut work => return Ok(done),
                key = self.keys.recv() => match key {
                    Some(Some(key)) if self.table.handle_key(key) => return Err(Ok(exit::OK)),
                    Some(_) => {}
                    None => return Err(Err(Failure::system("cannot use the terminal", "its input was closed"))),
                },
                signal = next_fatal(&self.signals) => return Err(signal),
            }
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        ratatui::restore();
        log::mute(false);
    }
}
