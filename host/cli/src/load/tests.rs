//! Loads on simulated time.

use std::sync::Mutex;
use std::time::Duration;

use anyhow::bail;
use tokio::time::sleep;

use super::{Client, Plan, Progress, Report, run};

/// Returns the time that a server needs for a request, or `None` if it refuses it.
type Server = fn(u64) -> Option<Duration>;

impl Client for Server {
    async fn request(&mut self, n: u64) -> anyhow::Result<()> {
        let Some(time) = self(n) else { bail!("request {n} is refused") };
        sleep(time).await;
        Ok(())
    }
}

const MILLISECOND: Duration = Duration::from_millis(1);

async fn measure(server: Server, clients: usize, rate: Option<f64>) -> Report {
    let plan = Plan { warm_up: 500 * MILLISECOND, duration: Duration::from_secs(4), rate };
    run(&plan, vec![server; clients], || (), |_| ()).await
}

/// Returns the number of requests that took longer than 100 ms.
fn slow(report: &Report) -> u64 {
    let slow = report.histogram.iter().filter(|bucket| bucket.up_to_us > 101_000);
    slow.map(|bucket| bucket.count).sum()
}

#[tokio::test(start_paused = true)]
async fn failed_requests_are_counted_and_the_others_go_on() {
    let half: Server = |n| n.is_multiple_of(2).then_some(10 * MILLISECOND);
    let report = measure(half, 1, None).await;
    assert!(report.failed.abs_diff(report.done) <= 1 && report.done > 150, "{report:?}");
    assert!(report.first_error.is_some_and(|error| error.ends_with("is refused")));
    let none: Server = |_| None;
    let report = measure(none, 4, None).await;
    assert_eq!((report.done, report.latency.max), (0, 0.0));
    assert!(report.failed <= 4 * 401, "a client pauses after a failure: {report:?}");
}

#[tokio::test(start_paused = true)]
async fn a_request_without_an_answer_does_not_hold_up_the_end() {
    let silent: Server = |_| Some(Duration::from_secs(1 << 20));
    let plan = Plan { warm_up: Duration::ZERO, duration: Duration::from_secs(1), rate: None };
    let report = run(&plan, vec![silent; 3], || (), |_| ()).await;
    assert_eq!((report.done, report.failed), (0, 3));
}

#[tokio::test(start_paused = true)]
async fn only_the_measured_time_is_in_the_report() {
    // The first request lasts longer than the warm-up.
    let slow_at_first: Server = |n| Some(MILLISECOND * if n == 0 { 600 } else { 10 });
    let report = measure(slow_at_first, 2, None).await;
    assert!((700..=800).contains(&report.done), "{report:?}");
    assert_eq!(report.per_second, report.done as f64 / 4.0);
    assert!((9_900.0..=11_200.0).contains(&report.latency.max), "{report:?}");
    assert_eq!(report.histogram.iter().map(|bucket| bucket.count).sum::<u64>(), report.done);
}

#[tokio::test(start_paused = true)]
async fn with_a_rate_a_stall_counts_for_every_request_that_it_delayed() {
    let stalls_once: Server = |n| Some(MILLISECOND * if n == 1000 { 1000 } else { 1 });
    let closed = measure(stalls_once, 1, None).await;
    assert_eq!(slow(&closed), 1);
    let stalls_once: Server = |n| Some(MILLISECOND * if n == 200 { 1000 } else { 1 });
    let open = measure(stalls_once, 1, Some(100.0)).await;
    assert!((85..=115).contains(&slow(&open)), "{} of {open:?}", slow(&open));
    assert!((395..=401).contains(&open.done), "{open:?}");
    assert_eq!(open.unsent, 0);
    let stalls_at_the_end: Server = |n| Some(MILLISECOND * if n == 400 { 1000 } else { 1 });
    assert_eq!(measure(stalls_at_the_end, 1, Some(100.0)).await.unsent, 49);
}

#[tokio::test(start_paused = true)]
async fn progress_is_reported_each_second() {
    let seen = Mutex::new(Vec::new());
    let steady: Server = |_| Some(10 * MILLISECOND);
    let plan = Plan { warm_up: 2000 * MILLISECOND, duration: 3000 * MILLISECOND, rate: None };
    let report = run(
        &plan,
        vec![steady; 2],
        || (),
        |progress: &Progress| {
            seen.lock().expect("nobody panics").push((progress.is_warm_up, progress.done));
        },
    );
    report.await;
    let seen = seen.into_inner().expect("nobody panics");
    assert_eq!(seen.iter().filter(|(is_warm_up, _)| *is_warm_up).count(), 2);
    assert!(seen.len() >= 4 && seen.iter().all(|(_, done)| (180..=202).contains(done)), "{seen:?}");
}
