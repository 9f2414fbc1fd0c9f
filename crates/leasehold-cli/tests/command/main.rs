//! End-to-end tests that run the command against a real server.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests report failures by panicking")]

mod announced;
mod arguments;
mod calendar;
mod cluster;
mod cron;
mod crontab;
mod doctor;
mod exit;
mod failover;
mod fence;
mod help;
mod hold;
mod init;
mod inspect;
mod job;
mod jobs;
mod lease_expiry;
mod leftovers;
mod listing;
mod live;
mod login;
mod occurrences;
mod once;
mod operator;
mod output;
mod pause;
mod redisson;
mod replaced_url;
mod replicas;
mod saved_files;
mod secrets;
mod sentinel;
mod settings;
mod shared;
mod shutdown;
mod signals;
mod slow_server;
mod stop;
mod stored_config;
mod support;
mod terminal;
mod url;
mod variables;
