//! The last line and the exit code of the dry run of a merge.

use anyhow::anyhow;
use quorate::proto::client::Rows;

use crate::{Exit, exit, table};

/// The values of the column `Finding` that fail a dry run, the gravest first, with their nouns.
const FAILING: [(&str, &str); 4] = [
    ("conflict", "conflict"),
    ("refusal", "refusal"),
    ("unchecked", "unchecked change"),
    ("warning", "warning"),
];

fn counted(rows: &Rows, (finding, noun): (&str, &str)) -> Option<String> {
    let has = |row: &&_| table::cell(rows, row, "Finding").as_deref() == Some(finding);
    let count = rows.rows.iter().filter(has).count();
    (count > 0).then(|| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }))
}

/// Fails with the kinds of the findings in the rows of a plan.
pub fn check(rows: &Rows) -> Result<(), Exit> {
    let found: Vec<_> = FAILING.into_iter().filter_map(|kind| counted(rows, kind)).collect();
    if found.is_empty() {
        return Ok(());
    }
    let error = anyhow!("the dry run has {}: see above. Nothing was changed", found.join(", "));
    Err(Exit::new(exit::NOT_CLEAN, error))
}

/// Says which version of a branch or catalog has passed.
pub fn tell_success(rows: &Rows) {
    if let Some(version) = rows.rows.first().and_then(|row| table::cell(rows, row, "Version")) {
        let remarks = counted(rows, ("remark", "remark")).map(|it| format!(" with {it}"));
        table::print_error(&format!(
            "the dry run has passed{}. To run just this plan, add --if-version {version}",
            remarks.unwrap_or_default()
        ));
    }
}
