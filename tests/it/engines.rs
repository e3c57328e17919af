//! An observer that runs modules on another engine than the voters must get the same digests.

use quorate_tests::{Cluster, Frontend, modules};

/// Number of statements per client.
const STATEMENTS: usize = 40;

/// Runs commands with all kinds of outcomes, from one client per frontend.
fn load(cluster: &Cluster) {
    std::thread::scope(|scope| {
        for (at, frontend) in cluster.frontends.iter().enumerate() {
            scope.spawn(move || {
                let client = frontend.mariadb();
                for n in 0..STATEMENTS {
                    client.ok(&format!("PUT {at}.{n} v; FLOATS f{at}; HASH h{at}; EMIT t 2"));
                }
                for statement in ["TRAP", "LOOP", "RECURSE", "OVERSIZE"] {
                    client.error(statement, "nothing was changed");
                }
                client.error("FAIL 1050 no", "ERROR 1050");
            });
        }
    });
}

#[test]
fn an_observer_on_the_interpreter_comes_to_the_digests_of_the_voters() {
    let mut cluster = Cluster::start_with(3, Some(modules::FAULTY));
    cluster.add_prepared("OBSERVER", 0, |new| new.configure("module_engine", "interpreter"));
    cluster.wait_whole();
    let observer = &cluster.frontends[3];
    let shown = observer.mariadb().ok("ADMIN SHOW FRONTEND CONFIG LIKE 'module_engine'");
    assert_eq!(shown.column("Value"), ["interpreter"]);
    assert!(observer.log().contains("module_engine = interpreter"), "{}", observer.log());
    load(&cluster);
    cluster.assert_agreement(0);
    let client = cluster.frontends[cluster.follower()].mariadb();
    client.ok(&format!("INSTALL MODULE FROM '{}'", modules::FAULTY_2));
    client.ok("ACTIVATE MODULE 'faulty@2.0.0'");
    load(&cluster);
    let shown = cluster.assert_agreement(0);
    assert_eq!(shown.rows().len(), 4);
}

#[test]
fn a_follower_is_refused_another_engine_and_goes_on_with_its_own() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe1"), None, Some(modules::KV));
    frontend.configure("module_engine", "interpreter");
    frontend.start();
    frontend.expect_end(2, &["only an observer may use this engine"]);
    assert!(!frontend.meta_dir().exists(), "the refused start left files behind");
    frontend.configure("module_engine", "native");
    frontend.start_and_wait();
    frontend.stop();
    frontend.configure("module_engine", "unoptimised");
    frontend.start();
    frontend.expect_end(2, &[]);
    frontend.configure("module_engine", "native");
    frontend.start_and_wait();
}
