use quorate_guest::testing::{Harness, json};

use super::*;

#[test]
fn what_is_put_is_got_selected_and_announced() {
    let mut module = Harness::<entries::Module>::new();
    module.call("put", json!({"name": "greeting", "text": "hello"})).unwrap();
    let entry = module.call("get", json!({"name": "greeting"})).unwrap();
    assert_eq!(entry, json!({"text": "hello", "changed_lsn": 1}));
    assert_eq!(module.rows("my_module.entries", &[]).unwrap(), [row!["greeting", "hello", 1u64]]);
    assert_eq!(module.live_events("changed"), ["greeting"]);
    module.assert_replays();
}

#[test]
fn a_name_that_is_too_long_is_refused_and_changes_nothing() {
    let mut module = Harness::<entries::Module>::new();
    let failure = module.call("put", json!({"name": "n".repeat(65), "text": "x"})).unwrap_err();
    assert!(errors::TOO_LONG.is(&failure), "{failure}");
    assert_eq!(module.rows("my_module.entries", &[]).unwrap().len(), 0);
}
