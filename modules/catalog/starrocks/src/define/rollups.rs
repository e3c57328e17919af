//! Keeps the names of rollups distinct, and their sources among the earlier rollups.

use quorate_guest::Failure;

use crate::model::Table;
use crate::shared::refusal;

/// `RENAME ROLLUP`.
///
/// # Errors
/// Fails if there is no such rollup, or if the new name is in use.
pub fn rename(table: &mut Table, from: &str, to: &str) -> Result<(), Failure> {
    let find = |name| table.rollups.iter().position(|own| own.name.eq_ignore_ascii_case(name));
    let unknown = || refusal::invalid(format!("Rollup index {from} does not exist"));
    let at = find(from).ok_or_else(unknown)?;
    if find(to).is_some_and(|other| other != at) || table.name == to {
        return Err(duplicate(to));
    }
    to.clone_into(&mut table.rollups[at].name);
    let sources = table.rollups.iter_mut().filter_map(|rollup| rollup.from.as_mut());
    sources.filter(|name| name.eq_ignore_ascii_case(from)).for_each(|name| to.clone_into(name));
    Ok(())
}

/// Makes the table itself the source of the rollups whose source was dropped or has lost its name.
pub fn mend_sources(table: &mut Table) {
    for at in 0..table.rollups.len() {
        let (earlier, rest) = table.rollups.split_at_mut(at);
        let exists = |name: &str| earlier.iter().any(|own| own.name.eq_ignore_ascii_case(name));
        rest[0].from.take_if(|name| *name != table.name && !exists(name));
    }
}

/// Gives a table another name.
///
/// # Errors
/// Fails if one of its rollups has that name.
pub fn name_table(table: &mut Table, name: &str) -> Result<(), Failure> {
    if table.rollups.iter().any(|rollup| rollup.name == name) {
        return Err(duplicate(name));
    }
    name.clone_into(&mut table.name);
    mend_sources(table);
    Ok(())
}

/// The name of a rollup is in use.
pub fn duplicate(name: &str) -> Failure {
    refusal::invalid(format!(
        "Duplicate rollup name '{name}': the table or another of its rollups has this name"
    ))
}
