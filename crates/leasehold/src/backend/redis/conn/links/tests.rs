use futures_util::FutureExt as _;

use super::*;
use crate::backend::redis::conn::connection::Identity;
use crate::backend::redis::conn::fred_transport::FredTransport;
use crate::base::clock;

fn session(run_id: u64) -> Arc<Session> {
    let identity = Identity { server: format!("{run_id:016x}"), client_id: 1, standalone: true };
    Arc::new(Session::new(
        Arc::new(FredTransport(fred::clients::Client::default(), None)),
        Some(RunId(run_id)),
        Some(identity),
        clock::now(),
    ))
}

fn picks(links: &Links, link: Link, session: &Arc<Session>) -> bool {
    links.pick(link).is_some_and(|picked| Arc::ptr_eq(&picked, session))
}

fn connected() -> (Links, Arc<Session>, Arc<Session>) {
    let links = Links::new(None, Arc::default(), Clock::System);
    let background = session(1);
    let foreground = session(1);
    links.install(Link::Background, &background, false, || {});
    links.install(Link::Foreground, &foreground, false, || {});
    (links, background, foreground)
}

#[test]
fn ended_link_falls_back_to_the_other() {
    let (links, background, foreground) = connected();
    assert!(picks(&links, Link::Background, &background) && picks(&links, Link::Foreground, &foreground));
    background.ended.cancel();
    assert!(picks(&links, Link::Background, &foreground));
}

#[test]
fn stalled_link_falls_back_once_the_other_has_replied() {
    let (links, background, foreground) = connected();
    background.note_reply(Moment::default());
    links.note_overdue(&foreground, clock::now());
    assert!(links.pick(Link::Foreground).is_none());
    assert!(background.probe.notified().now_or_never().is_some());
    links.note_probe(Link::Background, &background, Duration::ZERO);
    assert!(picks(&links, Link::Foreground, &background));
}

#[test]
fn requests_go_to_the_process_that_was_reached_last() {
    let (links, background, _) = connected();
    let promoted = session(2);
    links.install(Link::Foreground, &promoted, false, || {});
    assert!(picks(&links, Link::Background, &promoted));
    assert!(background.superseded.notified().now_or_never().is_some());
}

#[test]
fn without_an_identity_a_reconnect_makes_the_other_link_reconnect_once() {
    let links = Links::new(None, Arc::default(), Clock::System);
    let [background, first, second, third] = [(); 4].map(|()| {
        Arc::new(Session::new(
            Arc::new(FredTransport(fred::clients::Client::default(), None)),
            None,
            None,
            clock::now(),
        ))
    });
    links.install(Link::Background, &background, false, || {});
    links.install(Link::Foreground, &first, false, || {});
    assert!(background.superseded.notified().now_or_never().is_none());
    links.install(Link::Foreground, &second, false, || {});
    assert!(background.superseded.notified().now_or_never().is_some());
    links.install(Link::Background, &third, true, || {});
    assert!(second.superseded.notified().now_or_never().is_none());
}

#[test]
fn a_blocked_foreground_runtime_does_not_raise_the_round_trip() {
    let (links, background, foreground) = connected();
    links.note_probe(Link::Background, &background, Duration::from_millis(2));
    links.note_probe(Link::Foreground, &foreground, Duration::from_secs(3_600));
    assert_eq!(links.round_trip(), Duration::from_millis(2));
    background.ended.cancel();
    links.note_probe(Link::Foreground, &foreground, Duration::from_secs(3_600));
    assert_eq!(links.round_trip(), MAX_ROUND_TRIP);
}

#[test]
fn links_that_keep_disagreeing_settle_on_the_background_link() {
    let (links, _, _) = connected();
    let background = session(2);
    links.install(Link::Background, &background, false, || {});
    links.install(Link::Foreground, &session(3), true, || {});
    assert!(picks(&links, Link::Foreground, &background));
    assert!(background.superseded.notified().now_or_never().is_none());
}
