#![allow(clippy::unwrap_used)]

use tokio::time::advance;

use super::*;
use crate::session::fake::Fake;
use crate::session::{Audit, StatementContext, Verdict};

const LIMITS: VisitorLimits =
    VisitorLimits { calls: 100, calls_per_address: 10, streams: 3, streams_per_address: 2 };

fn at(address: &str) -> IpAddr {
    address.parse().unwrap()
}

/// Returns how many of some requests pass that arrive at the same moment.
async fn admitted(sessions: &Sessions, address: &str, requests: usize) -> usize {
    let visit = async |_: usize| sessions.visit(at(address), LIMITS).await.is_ok();
    let visits = futures_util::future::join_all((0..requests).map(&visit)).await;
    visits.into_iter().filter(|is_admitted| *is_admitted).count()
}

#[tokio::test(start_paused = true)]
async fn an_address_gets_its_burst_and_then_its_rate_and_ipv6_counts_by_its_network() {
    let (_fake, sessions) = Fake::sessions(64);
    assert_eq!(admitted(&sessions, "fd00::1", 100).await, 51);
    advance(Duration::from_secs(1) - REFUSAL_DELAY).await;
    assert_eq!(admitted(&sessions, "fd00::2", 100).await, 10);
    assert_eq!(admitted(&sessions, "fd00:0:0:1::1", 5).await, 5);
    assert!(sessions.visitors.metrics().contains(r#"{limit="calls_per_address"} 139"#));
}

#[tokio::test(start_paused = true)]
async fn a_flood_from_many_addresses_gets_the_rate_of_the_frontend_and_leaves_room_for_others() {
    let (_fake, sessions) = Fake::sessions(64);
    let addresses: Vec<_> = (1..=30).map(|number| format!("10.0.0.{number}")).collect();
    let mut passed = 0;
    for _ in 0..40 {
        let floods = addresses.iter().map(|address| admitted(&sessions, address, 100));
        passed += futures_util::future::join_all(floods).await.into_iter().sum::<usize>();
    }
    assert!((950..=1100).contains(&passed), "{passed} in ten seconds");
    assert_eq!(admitted(&sessions, "10.0.1.1", 10).await, 10);
}

#[tokio::test(start_paused = true)]
async fn each_call_of_a_batch_or_a_shared_request_counts() {
    let calls = vec![r#"{"call":"a"}"#; 70].join(",");
    for (name, body) in [
        ("batch.json", format!(r#"{{"calls":[{calls}]}}"#)),
        ("batch.json", format!("[false,[{calls}]]")),
        ("calls.json", format!("[{calls}]")),
        ("sign", " ".repeat(70 * BYTES_PER_CALL)),
    ] {
        let (_fake, sessions) = Fake::sessions(64);
        let visit = sessions.visit(at("10.0.0.1"), LIMITS).await.unwrap();
        visit.count_body(name, body.as_bytes()).await.unwrap();
        assert_eq!(admitted(&sessions, "10.0.0.1", 1).await, 0, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn visitors_leave_most_sessions_to_users() {
    let (_fake, sessions) = Fake::sessions(64);
    let mut visits = Vec::new();
    for number in 0..30 {
        visits.push(sessions.visit(IpAddr::from([10, 0, 0, number / 3]), LIMITS).await);
    }
    assert!(visits[1].is_ok() && visits[2].is_err(), "an address has two places");
    assert_eq!(visits.iter().flatten().count(), 16);
}

#[tokio::test]
async fn a_call_that_finds_the_share_full_has_not_run_and_is_counted() {
    let (_fake, sessions) = Fake::sessions(64);
    let (login, now) = (visitor_login(), Instant::now());
    let context =
        StatementContext { caller: login.caller.clone(), ..StatementContext::without_session(now) };
    let event = || Audit::event_of_call(at("10.0.0.1"), &login, ("shop", "sign"), now.into_std());

    let full = Err(Failure::of(errors::BUSY, "full"));
    let failure = sessions.execute_call(context, full, event).await.unwrap_err();
    assert_eq!(Verdict::of_failure(&failure), Verdict::Retry);
    assert!(sessions.visitors.metrics().contains(r#"{limit="share"} 1"#));
}

#[tokio::test(start_paused = true)]
async fn only_visitors_run_out_of_lines_in_the_audit_log() {
    let visitors = Visitors::new();
    let lines = |user| (0..1000).map(|_| u32::from(visitors.is_audited(user))).sum::<u32>();
    assert_eq!([lines(VISITOR), lines(7)], [101, 1000]);
}
