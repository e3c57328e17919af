//! A commit rule for Quorate: new tables and views name their owner in a property, and keep it.

#[cfg(test)]
mod tests;
use quorate_rule::{Change, Definition, Operation, Settings};

/// Returns the reason if the change is refused. `settings` are the PROPERTIES of the binding.
fn judge(change: &Change, settings: &Settings) -> Result<(), String> {
    let property = settings.get("property").unwrap_or("owner");
    let lacks = |side: &Option<Definition>| side.iter().any(|it| it.property(property).is_none());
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
