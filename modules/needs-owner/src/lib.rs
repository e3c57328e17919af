//! A commit rule: each table names its owner in a property. The setting `property` gives the name
//! of the property, by default `owner`.

use quorate_rule::{Change, Kind, Settings};

fn judge(change: &Change, settings: &Settings) -> Result<(), String> {
    let property = settings.get("property").unwrap_or("owner");
    let Some(after) = &change.after else { return Ok(()) };
    let is_set = after.property(property).is_some_and(|owner| !owner.trim().is_empty());
    if is_set || change.kind != Kind::Table {
        return Ok(());
    }
    Err(format!("table '{}' needs the property '{property}'", after.name))
}

quorate_rule::export!(judge);

#[cfg(test)]
mod tests {
    use quorate_rule::Operation;

    use super::*;

    #[test]
    fn a_table_needs_the_property_that_the_settings_name_unless_it_is_dropped() {
        let owned = Change::example().with_property("owner", "ann");
        assert_eq!(judge(&owned, &Settings::default()), Ok(()));
        let team = Settings::from([("property", "team")]);
        let reason = "table 'orders' needs the property 'team'";
        assert_eq!(judge(&owned, &team), Err(reason.to_owned()));
        assert_eq!(judge(&owned.then(Operation::Drop), &team), Ok(()));
    }
}
