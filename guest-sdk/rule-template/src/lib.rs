//! A commit rule for Quorate: new tables and views name their owner in a property, and keep it.

use quorate_rule::{Change, Definition, Operation, Settings};

/// Returns the reason if the change is refused. `settings` are the PROPERTIES of the binding.
fn judge(change: &Change, settings: &Settings) -> Result<(), String> {
    let property = settings.get("property").unwrap_or("owner");
    let lacks = |side: &Option<Definition>| {
        side.as_ref().is_some_and(|table| table.property(property).is_none())
    };
    // Refuse only what the change makes worse, so that older tables can be written and recovered.
    let was_broken = lacks(&change.before) || change.operation == Operation::Recover;
    if lacks(&change.after) && !was_broken {
        return Err(format!("'{}' needs the property '{property}'", change.name));
    }
    Ok(())
}

/// Returns the reason if the rule cannot be bound with these settings.
fn check(settings: &Settings) -> Result<(), String> {
    settings.only(&["property"])
}

quorate_rule::export!(judge, check);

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
