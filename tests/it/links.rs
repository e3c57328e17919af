//! A cluster with default settings on links that lose or delay packets. The machines are network
//! namespaces, which only root can create. The simulation tries many more such faults.

use quorate_tests::eventually;
use quorate_tests::prove::network::site::{OBSERVER, PROPERTIES, Site, change, request};
use quorate_tests::prove::network::{Loss, Namespaces};
use tempfile::TempDir;

use crate::subscribe::Subscriber;

/// Returns `None`, and prints why, if this process cannot create namespaces.
fn start() -> Option<(Site, TempDir)> {
    if !Namespaces::are_allowed() {
        eprintln!("skipped: network namespaces need root and the command `ip`");
        return None;
    }
    let dir = crate::folder();
    let site = Site::start(dir.path(), env!("CARGO_BIN_EXE_proof").into());
    Some((site.expect("root can create namespaces"), dir))
}

fn await_writes(site: &Site, all: impl IntoIterator<Item = usize>) {
    for at in all {
        eventually(&format!("frontend {at} writes"), || (site.write(at)? == 200).then_some(()));
    }
}

fn await_log(site: &Site, at: usize, text: &str) {
    let frontend = &site.cluster.frontends[at];
    eventually(&format!("fe.log says '{text}'"), || frontend.log().contains(text).then_some(()));
}

#[test]
fn a_leader_gives_way_if_its_port_is_closed_or_its_large_packets_are_lost() {
    let Some((mut site, _dir)) = start() else { return };
    let [leader, one, other] = site.cluster.leader_and_followers();
    let port = Some(site.cluster.frontends[leader].edit_log_port());
    site.switch.set(&[Loss { port, ..Loss::to(leader) }], 0).expect("the switch runs");
    await_writes(&site, [one, other, OBSERVER]);
    await_log(&site, leader, "a majority cannot call this frontend");
    await_log(&site, one, "new leader");
    site.switch.set(&[], 0).expect("the switch runs");
    await_writes(&site, 0..=OBSERVER);

    let [leader, one, other] = site.cluster.leader_and_followers();
    site.switch.set(&[Loss { over_bytes: 1400, ..Loss::from(leader) }], 0).expect("it runs");
    await_writes(&site, [one, other, OBSERVER]);
    await_log(&site, leader, "the entries of this frontend do not commit");
    site.switch.set(&[], 0).expect("the switch runs");
    await_writes(&site, 0..=OBSERVER);
    site.cluster.assert_agreement(0);
}

#[test]
fn distant_followers_elect_a_leader_although_one_hears_a_leader_that_it_cannot_call() {
    let Some((mut site, _dir)) = start() else { return };
    let [leader, near, far] = site.cluster.leader_and_followers();
    let mut losses = Vec::from(Loss::between(leader, far));
    site.switch.set(&losses, 200).expect("the switch runs");

    // `far` lacks this entry, so only `near` can be elected.
    await_writes(&site, [leader]);
    let port = Some(site.cluster.frontends[leader].edit_log_port());
    losses.push(Loss { port, ..Loss::to(leader) });
    site.switch.set(&losses, 200).expect("the switch runs");
    await_writes(&site, [near, far]);
    assert_eq!(site.cluster.leader(near), near);
}

#[test]
fn writes_go_on_after_a_transfer_to_a_voter_that_cannot_call_a_majority() {
    let Some((mut site, _dir)) = start() else { return };
    let [leader, successor, dead] = site.cluster.leader_and_followers();
    site.cluster.frontends[dead].kill();
    let port = Some(site.cluster.frontends[leader].edit_log_port());
    site.switch.set(&[Loss { port, ..Loss::to(leader) }], 0).expect("the switch runs");
    await_writes(&site, [leader]);

    let address = site.cluster.frontends[successor].address();
    let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO \"{address}\"");
    let refusal = site.cluster.frontends[leader].mariadb().run(&transfer).err();
    assert!(refusal.is_some_and(|text| text.contains("did not take over")));
    await_writes(&site, [leader]);
    assert_eq!(site.cluster.leader(leader), leader);
}

#[test]
fn a_frontend_that_cannot_call_the_leader_is_not_ready_and_loses_its_subscribers() {
    let Some((mut site, _dir)) = start() else { return };
    let [leader, follower, _] = site.cluster.leader_and_followers();
    site.switch.set(&Loss::between(leader, OBSERVER), 0).expect("the switch runs");
    eventually("the observer is not ready", || (!site.is_ready(OBSERVER)).then_some(()));
    assert_eq!(site.write(OBSERVER), Some(503));
    await_log(&site, OBSERVER, "calls to the leader fail");

    let both = [follower, leader].map(|at| &site.cluster.frontends[at]);
    let mut subscriber = Subscriber::start(&both, &["--from-oldest"]);
    subscriber.until(|line| line.to_string().contains("shop"));
    site.switch.set(&[Loss::from(follower), Loss::to(follower)], 0).expect("the switch runs");
    let client = site.cluster.frontends[leader].mariadb();
    eventually("the majority writes", || client.run("CREATE DATABASE IF NOT EXISTS news").ok());
    subscriber.until(|line| line.to_string().contains("news"));
    site.switch.set(&[], 0).expect("the switch runs");
    site.await_ready();
}

#[test]
fn a_cluster_keeps_its_leader_when_the_round_trip_grows_to_400_ms() {
    let Some((mut site, _dir)) = start() else { return };
    let term = site.term();
    site.switch.set(&[], 400).expect("the switch runs");
    // Reads write nothing, so only heartbeats keep the leader in these seconds.
    for at in (0..=OBSERVER).cycle().take(16) {
        let client = site.cluster.frontends[at].mariadb();
        client.ok("SET read_consistency = 'linearizable'; SHOW DATABASES");
    }
    assert_eq!([0, 1, 2, OBSERVER].map(|at| site.write(at)), [Some(200); 4]);
    assert_eq!(site.term(), term);
}

/// Creates a database with a property of 200 kB.
fn write_much(site: &Site, at: usize, name: &str) {
    site.cluster.frontends[at].mariadb().ok(&format!("CREATE DATABASE lake.{name}"));
    let line = format!("POST {}", PROPERTIES.replace("shop", name));
    let answer = request(site.rest_port(at), &line, &change(200_000));
    assert!(matches!(answer, Some((200, _))), "{answer:?}");
}

#[test]
fn frontends_behind_slow_links_catch_up_and_status_names_the_links() {
    let Some((mut site, _dir)) = start() else { return };
    let [leader, follower, _] = site.cluster.leader_and_followers();
    let term = site.term();
    let slow = [follower, OBSERVER];
    slow.iter().for_each(|at| site.cluster.frontends[*at].kill());
    (0..12).for_each(|number| write_much(&site, leader, &format!("missed{number}")));
    site.switch.throttle(&slow, 2).expect("the switch runs");
    slow.iter().for_each(|at| site.cluster.frontends[*at].start());
    for at in slow {
        let client = site.cluster.frontends[at].mariadb();
        eventually("the frontend has all databases", || {
            let shown =
                client.run("SET read_consistency = 'any'; SHOW DATABASES FROM lake").ok()?;
            shown.text.contains("missed11").then_some(())
        });
        await_log(&site, at, "slow link");
    }
    let shown = site.cluster.frontends[leader].mariadb().ok("SHOW FRONTENDS");
    assert!(shown.column("Problems")[follower].contains("slow_link"), "{}", shown.text);
    assert_eq!(site.term(), term);
}
