//! Frontends are added, dropped, moved and turned into observers or followers, on real processes.

use quorate_tests::files::remove;
use quorate_tests::{Cluster, Frontend, NOWHERE, eventually, run_program};
use rustix::process::Signal;

mod moves;

/// Exit code of `quorate start` if the frontend was dropped.
const EXPELLED: i32 = 66;

/// Waits until `asked` shows this value for a frontend.
fn wait_shown(asked: &Frontend, frontend: &Frontend, name: &str, value: &str) {
    let what = format!("{} shows {} as {name} {value}", asked.address(), frontend.address());
    eventually(&what, || {
        let shown = asked.mariadb().run("SHOW FRONTENDS").ok()?;
        (shown.of_frontend(frontend, name)? == value).then_some(())
    });
}

/// Waits until a frontend has an upstream: another frontend that sends it the committed log, as
/// observers need it.
fn wait_fed(asked: &Frontend, frontend: &Frontend) {
    let what = format!("{} has an upstream", frontend.address());
    eventually(&what, || {
        let shown = asked.mariadb().run("SHOW FRONTENDS").ok()?;
        (!shown.of_frontend(frontend, "Upstream")?.is_empty()).then_some(())
    });
}

/// Waits until a frontend votes. The proof is that it can become the leader.
fn wait_leads(asked: &Frontend, frontend: &Frontend) {
    let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO \"{}\"", frontend.address());
    let what = format!("{} can lead", frontend.address());
    eventually(&what, || asked.mariadb().run(&transfer).ok());
    wait_shown(asked, frontend, "Role", "LEADER");
}

fn drop_follower(frontend: &Frontend) -> String {
    format!("ALTER SYSTEM DROP FOLLOWER \"{}\"", frontend.address())
}

#[test]
fn a_dropped_frontend_ends_and_its_data_directory_never_comes_back() {
    let mut cluster = Cluster::start(3);
    let [leader, gone, other] = cluster.leader_and_followers();
    let drop_it = drop_follower(&cluster.frontends[gone]);
    cluster.frontends[other].mariadb().ok(&drop_it);
    cluster.frontends[gone].expect_end(EXPELLED, &["was dropped from the cluster"]);
    let left = &cluster.frontends[leader];
    eventually("two frontends are left", || {
        let shown = left.mariadb().ok("SHOW FRONTENDS");
        (shown.column("Join") == ["true", "true"]).then_some(())
    });
    let address = cluster.frontends[gone].address();
    let client = cluster.frontends[other].mariadb();
    client.error(&drop_it, &format!("frontend does not exist[{address}]"));

    // The frontend now knows from its own state that it was dropped. Registering its address again
    // does not change that.
    client.ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{address}\""));
    cluster.frontends[gone].start();
    cluster.frontends[gone].expect_end(EXPELLED, &[]);
    remove(&cluster.frontends[gone].meta_dir());
    cluster.frontends[gone].helper = Some(cluster.frontends[other].address());
    cluster.frontends[gone].start();
    cluster.wait_whole();
    cluster.assert_agreement(other);
}

#[test]
fn a_dead_follower_is_replaced_and_ends_if_it_is_ever_started_again() {
    let mut cluster = Cluster::start(3);
    let [leader, dead, other] = cluster.leader_and_followers();
    cluster.frontends[dead].kill();
    let drop_dead = drop_follower(&cluster.frontends[dead]);
    // The other living follower cannot be dropped, because there would be no majority.
    let refused = drop_follower(&cluster.frontends[other]);
    let reason = "Unable to drop this alive follower, because the quorum requirements are not met \
                  after this command execution. Current num alive followers 2, num followers 3, \
                  majority after execution 2";
    for asked in [leader, other] {
        cluster.frontends[asked].mariadb().error(&refused, reason);
    }
    cluster.frontends[other].mariadb().ok(&drop_dead);
    let client = cluster.frontends[other].mariadb();
    eventually("the remaining two are a majority", || client.run("CREATE DATABASE alone").ok());
    let helper = cluster.frontends[other].address();
    let gone = &mut cluster.frontends[dead];
    gone.start();
    gone.expect_end(EXPELLED, &["was dropped from the cluster"]);
    // A new frontend joins instead of the dropped one.
    remove(&gone.meta_dir());
    gone.relocate();
    gone.helper = Some(helper);
    client.ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", gone.address()));
    gone.start();
    cluster.wait_whole();
    cluster.assert_agreement(other);
}

#[test]
fn a_dropped_voter_that_is_still_needed_is_named_and_can_return() {
    let mut cluster = Cluster::start(3);
    let order = cluster.leader_and_followers();
    let [stays, needed, dead] = cluster.frontends.get_disjoint_mut(order).expect("they differ");
    let (client, rpc, address) = (stays.mariadb(), stays.rpc(), needed.address());
    let fails_with = |statement: &str, text: &str| {
        let run = || client.run(&format!("SET query_timeout = 1; {statement}"));
        eventually(text, || run().err().filter(|error| error.contains(text)));
    };
    dead.kill();
    // This refusal shows that the leader has missed the dead one.
    let turn = format!("ALTER SYSTEM MODIFY FRONTEND '{address}' TO OBSERVER");
    eventually("the leader counts two living voters", || {
        client.run(&format!("ALTER SYSTEM TRANSFER LEADER TO '{}'", stays.address())).ok()?;
        client.run(&turn).err().filter(|error| error.contains("alive followers 2"))
    });
    let advice = format!("{address} is no follower any more, but its vote is still needed");
    for _ in 0..2 {
        fails_with(&format!("{} FORCE", drop_follower(needed)), &advice);
    }
    eventually("status forbids the stop", || {
        let ended = run_program(["status", "--endpoints", &rpc, "--can-stop", &address]);
        (ended.code == Some(6) && ended.out.contains(&advice)).then_some(())
    });

    needed.kill();
    let awaited = format!("former follower {address}: if it is down, start it");
    fails_with("CREATE DATABASE IF NOT EXISTS x", &awaited);
    assert!(client.ok("SHOW FRONTENDS").text.contains(&awaited));
    eventually("the log names the voter", || stays.log().contains(&awaited).then_some(()));

    needed.helper = Some(stays.address());
    needed.start_and_wait();
    eventually("it has applied its drop", || {
        needed.mariadb().run("CREATE DATABASE IF NOT EXISTS x; SHOW DATABASES").ok()
    });
    needed.signal(Signal::TERM);
    eventually("its stop waits", || needed.log().contains("no longer need the vote").then_some(()));
    let drop_dead = format!("SET query_timeout = 10; {} FORCE", drop_follower(dead));
    let dropped = client.run(&drop_dead);
    assert_eq!(needed.wait_end(), Some(0));
    // On a slow machine, the stop may have given up. It must have said so.
    if !needed.log().contains("stopping, although") {
        assert!(client.run("CREATE DATABASE alone").is_ok(), "{:?}", dropped.err());
    }
}

#[test]
fn what_may_not_be_altered_is_refused_on_any_frontend_as_starrocks_does() {
    let dir = crate::folder();
    // With this profile, the leader stays on a busy machine.
    let cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        frontend.configure("election_profile", "wan");
    });
    let [leader, follower, _] = cluster.leader_and_followers();
    let [address, follower] = [leader, follower].map(|at| cluster.frontends[at].address());
    // These two frontends are registered, but never started.
    let client = cluster.frontends[leader].mariadb();
    client.ok("ALTER SYSTEM ADD FOLLOWER '127.0.0.1:2'; ALTER SYSTEM ADD OBSERVER '127.0.0.1:3'");
    for frontend in &cluster.frontends {
        for (statement, text) in [
            (format!("DROP FOLLOWER '{address}'"), "can not drop current master node."),
            (format!("MODIFY FRONTEND '{address}' TO OBSERVER"), "can not modify current master"),
            (
                format!("MODIFY FRONTEND HOST '{address}' TO '127.0.0.2'"),
                "can not modify current master node.",
            ),
            ("DROP FOLLOWER '127.0.0.1:1'".to_owned(), "frontend does not exist[127.0.0.1:1]"),
            (format!("DROP OBSERVER '{follower}'"), "OBSERVER does not exist[127.0.0.1:"),
            ("DROP FOLLOWER 'h'".to_owned(), "frontend host or port is wrong!"),
            ("MODIFY FRONTEND HOST 'h' TO '::1'".to_owned(), "frontend [h] not found"),
            ("MODIFY FRONTEND HOST '127.0.0.1' TO '::1'".to_owned(), "several frontends"),
            (
                format!("MODIFY FRONTEND HOST '{follower}' TO '{address}'"),
                "frontend with host [127.0.0.1] already exists",
            ),
            (format!("MODIFY FRONTEND HOST '{follower}' TO '{NOWHERE}'"), "unknown host nowhere"),
            (format!("ADD OBSERVER '{NOWHERE}:1'"), "unknown fqdn host: nowhere"),
            (format!("ADD FOLLOWER '{follower}'"), "FE with the same host: 127.0.0.1 already"),
            (format!("ADD OBSERVER '127.0.0.1:1', '{follower}'"), "FE with the same host"),
            ("TRANSFER LEADER TO '127.0.0.1:1'".to_owned(), "frontend does not exist"),
            (
                "TRANSFER LEADER TO '127.0.0.1:2' FORCE".to_owned(),
                "frontend 127.0.0.1:2 does not vote yet",
            ),
            ("TRANSFER LEADER TO '127.0.0.1:3'".to_owned(), "FOLLOWER does not exist[127.0.0.1:3]"),
        ] {
            frontend.mariadb().error(&format!("ALTER SYSTEM {statement}"), text);
        }
    }
    let shown = cluster.frontends[0].mariadb().ok("SHOW FRONTENDS");
    assert_eq!(shown.rows().len(), 5);
}

#[test]
fn leadership_does_not_go_to_a_frontend_that_does_not_answer() {
    let cluster = Cluster::start(3);
    let [leader, stopped, other] = cluster.leader_and_followers();
    let address = cluster.frontends[stopped].address();
    cluster.frontends[stopped].signal(Signal::STOP);
    for asked in [leader, other] {
        let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO '{address}'");
        let reason = format!("frontend {address} cannot lead: ");
        cluster.frontends[asked].mariadb().error(&transfer, &reason);
    }
    cluster.frontends[leader].mariadb().ok("CREATE DATABASE still_led");
    cluster.frontends[stopped].signal(Signal::CONT);
}

#[test]
fn two_alterations_at_once_do_not_take_the_majority_away() {
    let cluster = Cluster::start(3);
    let [leader, one, other] = cluster.leader_and_followers();
    let client = cluster.frontends[leader].mariadb();
    // Runs two statements at the same time, and returns how many succeed.
    let successes = |statements: [String; 2]| {
        let client = &client;
        let results = std::thread::scope(|scope| {
            let running = statements.map(|sql| scope.spawn(move || client.run(&sql)));
            running.map(|running| running.join().expect("the client does not panic"))
        });
        results.iter().filter(|result| result.is_ok()).count()
    };
    // Both succeed only if the first has ended before the second arrives.
    let dropped = successes([one, other].map(|at| drop_follower(&cluster.frontends[at])));
    assert!(dropped > 0);
    eventually("the remaining frontends are a majority", || {
        client.run("CREATE DATABASE IF NOT EXISTS x").ok()
    });
    assert_eq!(client.ok("SHOW FRONTENDS").rows().len(), 3 - dropped);
    // The same address cannot be added twice.
    assert_eq!(successes([(); 2].map(|()| "ALTER SYSTEM ADD OBSERVER '127.0.0.1:1'".into())), 1);
}

#[test]
fn leadership_moves_from_any_frontend_and_a_leader_goes_by_force() {
    let mut cluster = Cluster::start(3);
    let [_, next, asked] = cluster.leader_and_followers();
    let transfer =
        format!("ALTER SYSTEM TRANSFER LEADER TO \"{}\"", cluster.frontends[next].address());
    cluster.frontends[asked].mariadb().ok(&transfer);
    wait_shown(&cluster.frontends[asked], &cluster.frontends[next], "Role", "LEADER");
    cluster.frontends[asked].mariadb().ok(&transfer);
    // Each frontend asks for its own leadership. It may not know the current leader yet.
    for frontend in cluster.frontends.iter().cycle().skip(next + 1).take(9) {
        let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO \"{}\"", frontend.address());
        frontend.mariadb().ok(&transfer);
    }

    let drop_it = drop_follower(&cluster.frontends[next]);
    cluster.frontends[asked].mariadb().ok(&format!("{drop_it} FORCE"));
    cluster.frontends[next].expect_end(EXPELLED, &[]);
    let client = cluster.frontends[asked].mariadb();
    eventually("another frontend leads", || client.run("CREATE DATABASE IF NOT EXISTS x").ok());
    assert_eq!(client.ok("SHOW FRONTENDS").rows().len(), 2);
}

#[test]
fn a_follower_stops_voting_and_votes_again_with_its_data() {
    let cluster = Cluster::start(3);
    let [leader, turned, other] = cluster.leader_and_followers();
    let client = cluster.frontends[other].mariadb();
    client.ok("CREATE DATABASE before");
    let turn = |kind: &str| {
        let address = cluster.frontends[turned].address();
        format!("ALTER SYSTEM MODIFY FRONTEND \"{address}\" TO {kind}")
    };
    let (leave, back) = (turn("OBSERVER"), turn("FOLLOWER"));
    client.ok(&leave);
    let node_id = {
        let shown = client.ok("SHOW FRONTENDS");
        let frontend = &cluster.frontends[turned];
        assert_eq!(shown.of_frontend(frontend, "Role"), Some("OBSERVER"));
        assert_eq!(shown.of_frontend(frontend, "IsHelper"), Some("false"), "it still votes");
        shown.of_frontend(frontend, "NodeId").map(str::to_owned)
    };
    client.error(&drop_follower(&cluster.frontends[turned]), "FOLLOWER does not exist");
    wait_fed(&cluster.frontends[leader], &cluster.frontends[turned]);
    client.ok("CREATE DATABASE meanwhile");
    assert_eq!(cluster.frontends[turned].mariadb().databases("meanwhile").len(), 1);

    let turned = &cluster.frontends[turned];
    let answer = client.ok(&format!("{back}; SHOW WARNINGS"));
    let votes = client.ok("SHOW FRONTENDS").of_frontend(turned, "Join") == Some("true");
    assert!(votes || answer.text.contains("does not vote yet"), "{}", answer.text);
    wait_leads(&cluster.frontends[other], turned);
    let shown = cluster.assert_agreement(other);
    assert_eq!(shown.of_frontend(turned, "NodeId"), node_id.as_deref());
}

#[test]
fn an_observer_becomes_a_follower_that_can_lead_and_a_dropped_one_ends() {
    let mut cluster = Cluster::start(1);
    cluster.add_observer();
    cluster.add_observer();
    for at in [1, 2] {
        cluster.frontends[at].wait_ready();
        wait_fed(&cluster.frontends[0], &cluster.frontends[at]);
    }
    let client = cluster.frontends[0].mariadb();
    let dropped = cluster.frontends[1].address();
    client.ok(&format!("ALTER SYSTEM DROP OBSERVER \"{dropped}\""));
    cluster.frontends[1].expect_end(EXPELLED, &[]);
    let turned = &cluster.frontends[2];
    client.ok(&format!("ALTER SYSTEM MODIFY FRONTEND \"{}\" TO FOLLOWER", turned.address()));
    wait_leads(&cluster.frontends[0], turned);
    turned.mariadb().ok("CREATE DATABASE led");
}

#[test]
fn a_frontend_that_starts_elsewhere_is_found_and_so_is_a_majority() {
    let mut cluster = Cluster::start(3);
    let [leader, moved, _] = cluster.leader_and_followers();
    cluster.frontends[moved].stop();
    cluster.frontends[moved].relocate();
    cluster.frontends[moved].helper = None;
    cluster.frontends[moved].start();
    cluster.wait_whole();
    cluster.assert_agreement(leader);

    // Two of three frontends move. Both know the address of the third one, which is enough.
    cluster.frontends[0].mariadb().ok("CREATE DATABASE kept");
    let stayed = cluster.frontends[0].address();
    for frontend in &mut cluster.frontends[1..] {
        frontend.kill();
        frontend.relocate();
        frontend.helper = Some(stayed.clone());
    }
    cluster.frontends[1..].iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    let shown = cluster.assert_agreement(0);
    for frontend in &cluster.frontends {
        assert_eq!(shown.of_frontend(frontend, "Alive"), Some("true"));
        frontend.mariadb().ok("USE kept");
    }
}

#[test]
fn a_follower_that_became_an_observer_while_it_was_down_is_fed_when_it_comes_back_and_the_other_way()
 {
    let mut cluster = Cluster::start(3);
    let [_, turned, other] = cluster.leader_and_followers();
    let client = cluster.frontends[other].mariadb();
    let turn = |cluster: &Cluster, kind: &str| {
        let address = cluster.frontends[turned].address();
        client.ok(&format!("ALTER SYSTEM MODIFY FRONTEND \"{address}\" TO {kind}"));
    };
    let read = |cluster: &Cluster, database: &str| {
        let sql = format!("SET read_consistency = 'any'; SHOW DATABASES LIKE '{database}'");
        let reader = cluster.frontends[turned].mariadb();
        eventually("the frontend has the latest write", || {
            (reader.run(&sql).ok()?.rows().len() == 1).then_some(())
        });
    };
    // Without a helper, the frontend must learn its new role from the other frontends that it
    // knows.
    cluster.frontends[turned].helper = None;
    cluster.frontends[turned].kill();
    turn(&cluster, "OBSERVER");
    client.ok("CREATE DATABASE observed");
    cluster.frontends[turned].start();
    wait_fed(&cluster.frontends[other], &cluster.frontends[turned]);
    read(&cluster, "observed");
    let shown = cluster.assert_agreement(other);
    assert_eq!(shown.of_frontend(&cluster.frontends[turned], "Role"), Some("OBSERVER"));

    cluster.frontends[turned].kill();
    turn(&cluster, "FOLLOWER");
    client.ok("CREATE DATABASE followed");
    cluster.frontends[turned].start();
    wait_leads(&cluster.frontends[other], &cluster.frontends[turned]);
    read(&cluster, "followed");
    let shown = cluster.assert_agreement(other);
    assert_eq!(shown.of_frontend(&cluster.frontends[turned], "Upstream"), Some(""));
}

#[test]
fn a_frontend_keeps_its_registered_address_beside_a_lower_one_also_without_a_note() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    frontend.configure("bind_address", "127.0.0.1");
    for network in ["127.0.0.7/32", "127.0.0.0/8"] {
        frontend.configure("priority_networks", network);
        frontend.start_and_wait();
        let shown = frontend.mariadb().ok("ADMIN SHOW FRONTEND CONFIG LIKE 'frontend_address'");
        assert_eq!(shown.column("Value"), ["127.0.0.7"], "{network}");
        let note = frontend.meta_dir().join("host");
        eventually("the address is noted", || note.exists().then_some(()));
        frontend.stop();
        std::fs::remove_file(note).expect("the note exists");
    }
}
