// Runs docs/examples/axum_service.rs on the in-memory store. A doctest of `leasehold` joins the two files.

async fn request(address: &str, line: &str) -> std::io::Result<String> {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let mut stream = tokio::net::TcpStream::connect(address).await?;
    let mut reply = String::new();
    stream.write_all(format!("{line} HTTP/1.0\r\n\r\n").as_bytes()).await?;
    stream.read_to_string(&mut reply).await?;
    Ok(reply[9..12].to_owned())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let store = leasehold::memory::Store::new();
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let check = async {
        let _stop = stop;
        assert_eq!(request(&address, "POST /orders/7/ship").await?, "204");
        assert_eq!(request(&address, "GET /readyz").await?, "200");
        assert_eq!(store.client().election("lock:outbox")?.leader().await?.unwrap().value(), address);
        store.disconnect_all();
        assert_eq!(request(&address, "GET /readyz").await?, "503");
        Ok(store.reconnect_all())
    };
    tokio::try_join!(serve(store.client(), listener, &address, async { drop(stopped.await) }), check)?;
    assert_eq!(store.names(), [""; 0]);
    Ok(())
}
