//! Commands meet a frozen frontend, which accepts connections and never answers.

use quorate_tests::{Cluster, eventually, modules, run_program};
use rustix::process::Signal;

#[test]
fn a_command_passes_over_a_frozen_endpoint() {
    let cluster = Cluster::start_with(3, Some(modules::KV));
    let [leader, follower, frozen] = cluster.leader_and_followers();
    cluster.frontends[frozen].signal(Signal::STOP);
    let endpoints = [frozen, follower].map(|at| cluster.frontends[at].rpc()).join(",");

    run_program(["sql", "--endpoints", &endpoints, "--timeout", "20", "CREATE USER ada"])
        .expect(0, &[]);
    run_program(["module", "--endpoints", &endpoints, "publish", "--quorum", modules::KV_TWIN])
        .expect(0, &["activated at LSN"]);

    let leader = cluster.frontends[leader].rpc();
    eventually("the leader has the user", || {
        let users = run_program(["sql", "--endpoints", &leader, "SHOW USERS"]).expect(0, &[]);
        users.contains("ada").then_some(())
    });
}

#[test]
fn a_command_gives_up_on_a_frozen_frontend_and_says_why() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    let frontend = &mut cluster.frontends[0];
    frontend.signal(Signal::STOP);

    // With a list of silent endpoints, the command waits for the first one.
    let endpoints = [frontend.rpc(), frontend.rpc()].join(",");
    run_program(["sql", "--endpoints", &endpoints, "--timeout", "90", "SHOW USERS"])
        .expect(1, &["frozen or cut off", "may have been executed"]);

    frontend.kill();
}
