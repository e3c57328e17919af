//! An administrator changes the address of a frontend.

use quorate_tests::{Cluster, Frontend, eventually, free_ports};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

use super::wait_shown;

/// Moves a frontend by hand: calls `prepare`, gives the frontend new ports, and registers its new
/// address.
fn move_by_hand(
    cluster: &mut Cluster,
    moved: usize,
    asked: usize,
    prepare: impl Fn(&mut Frontend),
) {
    let old = cluster.frontends[moved].address();
    prepare(&mut cluster.frontends[moved]);
    cluster.frontends[moved].relocate();
    let new = cluster.frontends[moved].address();
    let client = cluster.frontends[asked].mariadb();
    client.ok(&format!("ALTER SYSTEM MODIFY FRONTEND HOST \"{old}\" TO \"{new}\""));
    let shown = client.ok("SHOW FRONTENDS");
    assert!(shown.of_frontend(&cluster.frontends[moved], "Role").is_some(), "{}", shown.text);
}

#[test]
fn an_administrator_moves_a_frontend_by_hand_and_the_only_one_moves_by_itself() {
    let mut cluster = Cluster::start(3);
    let [leader, moved, _] = cluster.leader_and_followers();
    move_by_hand(&mut cluster, moved, leader, Frontend::stop);
    cluster.frontends[moved].start();
    cluster.wait_whole();

    let mut alone = Cluster::start(1);
    alone.frontends[0].stop();
    alone.frontends[0].relocate();
    alone.frontends[0].start_and_wait();
    wait_shown(&alone.frontends[0], &alone.frontends[0], "Role", "LEADER");
}

#[test]
fn a_frontend_that_is_moved_by_hand_while_it_runs_says_so_and_stays_registered_where_it_is_to_be() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.leader(0);
    // Moves the frontend that joined last, whose old address was recorded only recently.
    let moved = if leader == 2 { 1 } else { 2 };
    let other = 3 - leader - moved;
    let home = cluster.frontends[moved].mariadb();
    move_by_hand(&mut cluster, moved, leader, |_| {});
    eventually("the log of the frontend has its new address", || {
        cluster.frontends[moved].log().contains("was moved to 127.0.0.1:").then_some(())
    });
    eventually("SHOW FRONTENDS on the frontend reports the wrong address", || {
        let shown = home.run("SHOW FRONTENDS").ok()?;
        shown.text.contains("and does not run there").then_some(())
    });
    // The frontend does not move back by itself, whatever else is written to the log.
    let client = cluster.frontends[other].mariadb();
    client.ok("CREATE DATABASE meanwhile");
    wait_shown(&cluster.frontends[other], &cluster.frontends[moved], "Alive", "false");
    cluster.frontends[moved].stop();
    cluster.frontends[moved].start();
    cluster.wait_whole();
    let shown = cluster.assert_agreement(other);
    assert_eq!(shown.of_frontend(&cluster.frontends[moved], "ErrMsg"), Some(""));
}

/// Passes connections from one address on to another, until the runtime is dropped.
fn forward(from: &str, to: String) -> Runtime {
    let runtime = Runtime::new().expect("a test may start threads");
    let listener = runtime.block_on(TcpListener::bind(from)).expect("the port is free");
    runtime.spawn(async move {
        while let Ok((mut caller, _)) = listener.accept().await {
            let mut callee = TcpStream::connect(&to).await.expect("the frontend runs");
            tokio::spawn(async move { copy_bidirectional(&mut caller, &mut callee).await });
        }
    });
    runtime
}

#[test]
fn a_moved_frontend_leads_only_while_it_answers_at_its_new_address() {
    let cluster = Cluster::start(3);
    let [_, moved, other] = cluster.leader_and_followers().map(|at| &cluster.frontends[at]);
    let (old, new) = (moved.address(), format!("127.0.0.1:{}", free_ports::<1>()[0]));
    let forwarding = forward(&new, old.clone());
    let has_run = |sql: &str| other.mariadb().run(&format!("SET query_timeout = 5; {sql}")).ok();
    let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO \"{new}\"");
    other.mariadb().ok(&format!("ALTER SYSTEM MODIFY FRONTEND HOST \"{old}\" TO \"{new}\""));
    eventually("the moved frontend leads", || has_run(&transfer));
    other.mariadb().ok("CREATE DATABASE forwarded");
    drop(forwarding);
    eventually("the others write again", || has_run("CREATE DATABASE IF NOT EXISTS direct"));
}

/// The frontend receives a state in which its new address is registered, and must not announce the
/// old one.
#[test]
fn a_frontend_that_was_moved_by_hand_before_it_had_a_state_does_not_move_back() {
    let cluster = Cluster::start(1);
    let (first, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let folder = first.meta_dir().join("../observer");
    let mut observer = Frontend::new(&folder, Some(first.address()), None);
    let old = observer.address();
    client.ok(&format!("ALTER SYSTEM ADD OBSERVER \"{old}\""));
    observer.start_to_crash("state-before-commit");
    assert_eq!(observer.wait_end(), None, "{}", observer.log());
    let new = format!("127.0.0.1:{}", free_ports::<1>()[0]);
    client.ok(&format!("ALTER SYSTEM MODIFY FRONTEND HOST \"{old}\" TO \"{new}\""));
    observer.helper = None;
    observer.start();
    let message = format!("was moved to {new}");
    eventually("the log of the frontend has its new address", || {
        observer.log().contains(&message).then_some(())
    });
    let shown = client.ok("SHOW FRONTENDS");
    assert!(shown.column("EditLogPort").iter().any(|port| new.ends_with(*port)), "{}", shown.text);
    assert!(!observer.log().contains("registering its new address"), "{}", observer.log());
}
