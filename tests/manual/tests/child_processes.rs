//! Tests the recipe of "Running a child process under a lock".

use leasehold::memory::Store;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

use crate::in_time;

include!(concat!(env!("OUT_DIR"), "/child_processes.rs"));

/// Returns a listener, and a command that keeps a connection to it open until it is killed.
async fn observed_command() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, format!("cat </dev/tcp/127.0.0.1/{port}"))
}

async fn wait_until_killed(mut process: TcpStream) {
    assert_eq!(in_time("the process is killed", process.read(&mut [0])).await.unwrap(), 0);
}

#[tokio::test]
async fn a_lost_lock_ends_every_process_of_a_pipeline() {
    let store = Store::new();
    let client = store.client();
    let (listener, command) = observed_command().await;
    let pipeline = format!("timeout --foreground 600 {command} | {command}");
    let lose_lock = async {
        let processes = [listener.accept().await.unwrap().0, listener.accept().await.unwrap().0];
        assert!(store.delete("lock:backup"));
        processes
    };
    let both = async { tokio::join!(back_up(&client, &pipeline), lose_lock) };
    let (result, processes) = in_time("the work is dropped", both).await;
    assert!(result.unwrap_err().to_string().contains("lost"));
    for process in processes {
        wait_until_killed(process).await;
    }
}

#[tokio::test]
async fn a_failed_pipeline_is_an_error_and_leaves_no_process() {
    let client = Store::new().client();
    let (listener, command) = observed_command().await;
    // The shell opens the connection before it continues, and the background process inherits it.
    let script = format!("{{ cat <&3 & }} {}; false | cat", command.replace("cat <", "3<"));
    let error = in_time("the script ends", back_up(&client, &script)).await.unwrap_err();
    assert!(error.to_string().contains("exit status: 1"), "{error}");
    wait_until_killed(listener.accept().await.unwrap().0).await;
}

#[tokio::test]
async fn a_shutdown_ends_every_process_of_a_pipeline() {
    let client = Store::new().client();
    let (listener, command) = observed_command().await;
    let pipeline = format!("{command} | {command}");
    let shut_down = async {
        let processes = [listener.accept().await.unwrap().0, listener.accept().await.unwrap().0];
        client.close_within(Duration::from_millis(100)).await;
        processes
    };
    let both = async { tokio::join!(back_up(&client, &pipeline), shut_down) };
    let (result, processes) = in_time("the work is dropped", both).await;
    assert!(result.is_err());
    for process in processes {
        wait_until_killed(process).await;
    }
}
