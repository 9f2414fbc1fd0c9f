//! Tests of `Relay`.

use std::time::Duration;

use leasehold_testkit::{Admin, Direction, Relay, Server, eventually, stats};

/// Sends a command and returns `true` if no reply arrives within 100 ms.
async fn times_out(conn: &mut Admin, args: &[&str]) -> bool {
    tokio::time::timeout(Duration::from_millis(100), conn.try_call(args)).await.is_err()
}

#[tokio::test]
async fn pauses_one_direction_of_one_connection() -> std::io::Result<()> {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let mut one = server.login(&relay.address()).await?;
    let mut two = server.login(&relay.address()).await?;
    let key = format!("{}n", server.prefix());

    relay.conn(0).pause(Direction::ToClient);
    assert!(times_out(&mut one, &["INCR", &key]).await);
    eventually("the command reaches the server", Duration::from_secs(10), async || {
        two.call(&["EXISTS", &key]).await.int() == 1
    })
    .await;
    relay.conn(0).resume();
    assert_eq!(one.next().await.int(), 1);

    relay.conn(0).pause(Direction::ToServer);
    assert!(times_out(&mut one, &["INCR", &key]).await);
    assert_eq!(two.call(&["GET", &key]).await.int(), 1, "the command must not reach the server");
    relay.resume();
    assert_eq!(one.next().await.int(), 2);
    Ok(())
}

#[tokio::test]
async fn cut_discards_buffered_bytes() -> std::io::Result<()> {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let mut one = server.login(&relay.address()).await?;
    let mut two = server.login(&relay.address()).await?;
    let key = format!("{}n", server.prefix());

    relay.conn(0).pause(Direction::ToServer);
    assert!(times_out(&mut one, &["INCR", &key]).await);
    relay.conn(0).cut();
    assert!(one.try_next().await.is_err());
    relay.resume();
    assert!(two.call(&["GET", &key]).await.is_nil());
    let numbers = relay.conns().iter().map(leasehold_testkit::Conn::number).collect::<Vec<_>>();
    assert_eq!(numbers, [1]);
    Ok(())
}

#[tokio::test]
async fn pause_applies_to_new_connections() -> std::io::Result<()> {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    relay.pause(Direction::Both);
    let login = tokio::time::timeout(Duration::from_millis(100), server.login(&relay.address())).await;
    assert!(login.is_err(), "the login must time out");
    relay.resume();
    server.login(&relay.address()).await?;
    Ok(())
}

#[tokio::test]
async fn refuse_keeps_open_connections_and_cut_closes_them() -> std::io::Result<()> {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let mut one = server.login(&relay.address()).await?;
    relay.refuse();
    assert!(server.login(&relay.address()).await.is_err());
    assert_eq!(one.call(&["PING"]).await.text(), "PONG");
    relay.accept();
    server.login(&relay.address()).await?;
    assert_eq!(relay.accepted(), 2);
    relay.cut();
    assert!(one.try_call(&["PING"]).await.is_err());
    eventually("all connections are closed", Duration::from_secs(1), async || relay.conns().is_empty()).await;
    Ok(())
}

#[tokio::test]
async fn commands_are_counted() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let before = stats(&mut admin).await;
    admin.call(&["EVAL", "return redis.call('INCR', KEYS[1])", "1", "t:n"]).await;
    let ran = stats(&mut admin).await - before;
    assert_eq!((ran.scripts(), ran.of("eval"), ran.of("incr"), ran.of("get")), (1, 1, 1, 0));
}

#[test]
fn nothing_is_forwarded_after_a_cut() {
    use std::io::{Read as _, Write as _};

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = Relay::to_address(&listener.local_addr().unwrap().to_string());
    for _ in 0..200 {
        let mut client = std::net::TcpStream::connect(relay.address()).unwrap();
        let (mut server, _) = listener.accept().unwrap();
        client.write_all(b"a").unwrap();
        server.read_exact(&mut [0]).unwrap();
        relay.pause(Direction::ToServer);
        client.write_all(b"b").unwrap();
        relay.cut();
        relay.resume();
        assert_eq!(server.read(&mut [0]).unwrap(), 0);
    }
}
