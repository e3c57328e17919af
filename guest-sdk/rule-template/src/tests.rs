//! The tests of the rule. `cargo test` runs them without a cluster.

use super::*;

#[test]
fn a_table_needs_an_owner() {
    let (change, settings) = (Change::example(), Settings::default());
    assert_eq!(judge(&change, &settings), Err("'orders' needs the property 'owner'".into()));
    assert_eq!(judge(&change.with_property("owner", "ann"), &settings), Ok(()));
}

#[test]
fn a_commit_is_refused_only_if_it_removes_the_owner() {
    let (mut commit, settings) = (Change::example().then(Operation::Commit), Settings::default());
    assert_eq!(judge(&commit, &settings), Ok(()));
    commit.before = Change::example().with_property("owner", "ann").after;
    assert!(judge(&commit, &settings).is_err());
}

#[test]
fn a_misspelled_setting_is_rejected() {
    assert_eq!(check(&Settings::from([("property", "team")])), Ok(()));
    assert!(check(&Settings::from([("proprety", "team")])).is_err());
}
