//! Deliveries, with a cluster whose answers are fixed.

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use parking_lot::Mutex;
use quorate_wire::Column;

use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::Place;
use crate::statements::Statements;

/// Plays a cluster with the events `a`, `b` and `c`, and a receiver that takes `delay` for each.
#[derive(Default)]
struct World {
    refused: &'static str,
    delay: Duration,
    is_copy: bool,
    /// True if the first webhook of the list has a receiver that never answers.
    has_silent: bool,
    is_waiting: AtomicBool,
    /// The packed roles, if `sql_select_limit` cuts the lists.
    packed: Option<&'static str>,
    seen: Mutex<Vec<String>>,
}

fn table(text: &str) -> Rows {
    let mut lines = text.split(';').map(|line| line.split(','));
    let columns = lines.next().into_iter().flatten().map(Column::text).collect();
    let value = |text: &str| if text.is_empty() { Value::Null } else { text.into() };
    Rows { columns, rows: lines.map(|line| line.map(value).collect()).collect() }
}

impl Statements for World {
    fn run<'a>(&'a self, sql: &'a str, _: Reading) -> BoxFuture<'a, Result<Rows>> {
        let mut seen = self.seen.lock();
        let answer = match sql.split(' ').next() {
            _ if sql == LIST && self.packed.is_some() => "Name,Total;first,2",
            _ if self.has_silent && (sql == LIST || sql == LIST_UNCUT) => {
                "Name,Receiver,Owner,NextMs,Warehouse;s,silent,'ann'@'%',0,file:///lake;\
                 w,r,'ann'@'%',0,file:///lake"
            }
            Some("CLAIM") if sql.contains("WEBHOOK 's'") => "Lease;7",
            _ if sql.contains("WEBHOOK 's'") => "At,Gap,Id,Event;1,0,s,{}",
            _ if sql == LIST || sql == LIST_UNCUT => {
                "Name,Receiver,Owner,NextMs,Warehouse;w,r,'ann'@'%',0,file:///lake"
            }
            _ if sql.contains("AS Packed") => self.packed.unwrap_or_default(),
            Some("SELECT") if self.packed.is_some() => "Total",
            Some("SELECT") => {
                "FROM_ROLE,Heir,Holder,Total;x,,'ann'@'%',4;y,x,,4;root,,'Ann'@'%',4;z,other,,4"
            }
            Some("CLAIM") if seen.is_empty() => "Lease;7",
            Some("CLAIM") => "Lease",
            _ => {
                seen.push(sql.replace(" WEBHOOK 'w' LEASE 7", ""));
                "At,Gap,Id,Event;1,1,a,{};2,0,b,{};3,0,c,{};9,0,,"
            }
        };
        async move { Ok(table(answer)) }.boxed()
    }
}

impl Cluster for World {
    fn position(&self) -> Option<u64> {
        None
    }

    fn check_catalog(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        std::future::ready(Ok(())).boxed()
    }

    fn other_owner<'a>(&'a self, _: &'a Place) -> BoxFuture<'a, Result<Option<String>>> {
        async { Ok(self.is_copy.then(String::new)) }.boxed()
    }

    fn store_time_us<'a>(&'a self, _: &'a Place) -> BoxFuture<'a, Result<i64>> {
        async { Ok(0) }.boxed()
    }

    fn wall_clock_us(&self) -> i64 {
        0
    }
}

impl Receivers for World {
    fn names(&self) -> Vec<String> {
        vec!["r".to_owned(), "silent".to_owned()]
    }

    fn admit(&self, _: &str, user: &str) -> Result<()> {
        ensure!(user != self.refused, "no");
        Ok(())
    }

    fn post<'a>(&'a self, to: &'a str, id: &'a str, _: &'a str) -> BoxFuture<'a, Result<()>> {
        if to == "silent" {
            self.is_waiting.store(true, Ordering::Relaxed);
            return std::future::pending().boxed();
        }
        self.seen.lock().push(id.to_owned());
        sleep(self.delay).map(move |()| self.admit("r", id)).boxed()
    }
}

async fn play(world: World) -> Vec<String> {
    let sender = Sender::new(&world, &world, "worker");
    let _ = timeout(Duration::from_secs(60), sender.run(|_| {}, |_, _| {})).await;
    world.seen.into_inner()
}

#[tokio::test(start_paused = true)]
async fn the_cursor_passes_only_accepted_events() {
    let read = "READ ROLES 'public', 'x', 'y'";
    let seen = play(World::default()).await;
    assert_eq!(seen, [read, "a", "b", "c", "FINISH AT 9 DELIVERED 3 GAPS 1"]);
    let seen = play(World { refused: "b", ..World::default() }).await;
    assert_eq!(seen, [read, "a", "b", "FINISH AT 1 DELIVERED 1 GAPS 1 FAILED 'no'"]);
    let seen = play(World { delay: Duration::from_secs(6), ..World::default() }).await;
    assert_eq!(seen, [read, "a", "b", "FINISH AT 2 DELIVERED 2 GAPS 1"]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_the_cluster_and_an_unlisted_owner_send_nothing() {
    assert_eq!(play(World { is_copy: true, ..World::default() }).await, [""; 0]);
    let seen = play(World { refused: "ann", ..World::default() }).await;
    assert_eq!(seen, ["FINISH AT 0 DELIVERED 0 GAPS 0 FAILED 'no'"]);
}

#[tokio::test(start_paused = true)]
async fn a_limit_for_the_rows_of_queries_hides_no_webhook_and_no_role() {
    let packed = Some("Total,Packed;1,78--27616E6E2740272527");
    let seen = play(World { packed, ..World::default() }).await;
    assert_eq!(seen[..2], ["READ ROLES 'public', 'x'", "a"]);
    let seen = play(World { packed: Some("Total,Packed"), ..World::default() }).await;
    assert!(seen[0].starts_with("FINISH AT 0 ") && seen[0].contains("sql_select_limit"));
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_does_not_answer_delays_no_other() {
    let world = World { has_silent: true, ..World::default() };
    let sender = Sender::new(&world, &world, "worker");
    let _ = timeout(2 * POLL, sender.run(|_| {}, |_, _| {})).await;
    assert!(world.is_waiting.load(Ordering::Relaxed));
    let seen = world.seen.lock().clone();
    assert_eq!(seen, play(World::default()).await);
}
