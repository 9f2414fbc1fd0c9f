//! Fixed workloads with chosen faults.

mod admission;
mod arrival_order;
mod clock;
mod cluster_batches;
mod connections;
mod foreign_fields;
mod hand_over;
mod handle;
mod holding;
mod jobs;
mod large_requests;
mod late_server;
mod light_load;
mod load;
mod missed_release;
mod overload;
mod quorum;
mod recovery;
mod requests;
mod sale;
mod scene;
mod server;
mod shared_holds;
mod slow_link;
mod stop;
mod waiting;
