//! Modules read and write documents: files outside of the replicated state.

use quorate_tests::{Frontend, modules};

#[test]
fn the_documents_of_a_command_exist_exactly_if_it_succeeded() {
    let dir = crate::folder();
    let folder = dir.path().join("documents");
    std::fs::create_dir(&folder).expect("a test may create folders");
    let folder = format!("file://{}", folder.display());
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, Some(modules::FAULTY));
    frontend.start_and_wait();
    let client = frontend.mariadb();
    client.ok(&format!("WRITE {folder}/a one THEN PUT a 1"));
    assert_eq!(client.ok(&format!("READ {folder}/a")).column("value"), ["one"]);
    assert_eq!(client.ok("EVALUATE GET a").column("value"), ["1"]);
    for (script, error) in
        [("FAIL 1234 no", "ERROR 1234"), ("FAIL 1020 moved", "ERROR 1020"), ("TRAP", "1105")]
    {
        client.error(&format!("WRITE {folder}/b two THEN {script}"), error);
        assert_eq!(client.ok(&format!("READ {folder}/b")).rows().len(), 0, "{script}");
    }
    // The location is free again after a refusal.
    client.ok(&format!("WRITE {folder}/b three THEN PUT b 1"));
    assert_eq!(client.ok(&format!("READ {folder}/b")).column("value"), ["three"]);
    client.error(&format!("WRITE {folder}/b three THEN FAIL 1234 no"), "ERROR 1234");
    assert_eq!(client.ok(&format!("READ {folder}/b")).column("value"), ["three"]);
    client.error(&format!("WRITE {folder}/b four THEN PUT b 2"), "ERROR 1020");
    assert_eq!(client.ok("EVALUATE GET b").column("value"), ["1"]);
}

#[test]
fn each_evaluation_has_a_time_and_a_seed_of_its_own() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, Some(modules::FAULTY));
    frontend.start_and_wait();
    let client = frontend.mariadb();
    let facts = || {
        let shown = client.ok("EVALUATE CONTEXT");
        let time_us: u64 = shown.column("time_us")[0].parse().expect("a number");
        (time_us, shown.column("seed")[0].to_owned())
    };
    let (first, second) = (facts(), facts());
    assert!(first.0 < second.0, "{first:?} {second:?}");
    assert_ne!(first.1, second.1);
}
