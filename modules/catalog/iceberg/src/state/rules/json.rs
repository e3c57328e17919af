//! Writes a change as the JSON that installed rules get. Its size has a limit, whatever the table.
//!
//! The [judge](super::judge) calls [`within`] for each change to which a rule is bound. Expressions
//! read the same JSON. The *sides* `before` and `after` describe the table, and their *structures*
//! are its schema, partitioning and order. A *correction* marks a member that was cut, so that an
//! expression does not take a part for the whole. `docs/reference/rules.md` lists the members.
//!
//! Members are only ever added. A new member that is unknown or too large is left out and not cut,
//! so a rule that needs the member fails, and accepts nothing that it has not seen.
//!
//! A *case* is the change as a rule sees it. Its `Summary` is what the command tells about the new
//! metadata, with long values cut. The summary may *carry* further facts: `Evidence` has the
//! updates and the moved branches and tags, `LongValues` the whole values of cut properties, and
//! `Findings` the results of the checks of rows.

use quorate_guest::Context;
use quorate_guest::roles::{ROOT_ROLE, actor};

use self::data::Data;
pub(crate) use self::data::totals_of;
use self::sides::ChangeSides;
use self::structure::StructureMembers;
use super::merge_only::ChangeOrigin;
use super::{FullCase, Operation, Side, append_only, may_lack_properties};
use crate::format::cel::Correction;
use crate::format::metadata::evidence::{Evidence, SNAPSHOTS_MAX};
use crate::format::metadata::json::Output;
use crate::format::metadata::long_values::{LongValues, may_be_cut};
use crate::format::metadata::summary::{NAMES_MAX, TEXT_MAX};
use crate::format::metadata::{Column, Extent, Summary};
use crate::format::rows::Findings;
use crate::shared::calendar::timestamp_text;
use crate::state::model::{Definition, Properties};

mod data;
mod sides;
mod structure;

/// The size of the columns and of the properties of one side, in bytes.
const COLUMNS_BYTES_MAX: usize = 64 << 10;
const PROPERTIES_BYTES_MAX: usize = 32 << 10;
/// The size of the columns that an expression can read: 10,000 with comments of 120 characters.
const ALL_COLUMNS_BYTES_MAX: usize = 2 << 20;
/// The size of a column besides its texts, in bytes.
const COLUMN_BYTES: usize = 48;
/// The size of a property besides its texts, in bytes.
const PROPERTY_BYTES: usize = 6;

/// Tells whether an input has the members `before` and `after`, which take most of the work.
pub(crate) type ShownMembers = [bool; 2];
pub(crate) const BOTH: ShownMembers = [true; 2];
pub(crate) const NEITHER: ShownMembers = [false; 2];

/// The user who makes a change, and the time of its log entry.
pub(crate) struct Author<'a> {
    pub user: &'a str,
    /// The login that acts for the user, or an empty text.
    pub via: &'a str,
    pub roles: &'a [String],
    pub time_us: u64,
}

/// The facts about a change that neither its case nor the state has.
#[derive(Default)]
pub struct InputExtras {
    /// The totals of `main` before and after a change that is no commit.
    pub totals: Option<[data::TotalValues; 2]>,
    /// The findings on a table that moves under other checks, or replaces another one.
    pub rows: Option<Findings>,
    pub way: ChangeOrigin,
}

impl InputExtras {
    /// Returns the findings on the rows that a change brings.
    pub fn findings(&self, case: &FullCase<'_>) -> Findings {
        self.rows.clone().or_else(|| case.summary?.carried()).unwrap_or_default()
    }
}

/// The input of a rule.
pub(crate) struct Input {
    pub text: String,
    /// True if the text lacks a member that is unknown or too large.
    pub lacks_members: bool,
    /// The size of the members that release 0.2.3 did not have, in bytes.
    pub further_bytes: usize,
    /// The size of the structures, in bytes, also if they had no room.
    pub structure_bytes: usize,
    /// The paths of the members of which the text has only a part.
    pub corrections: Vec<(Vec<String>, Correction)>,
}

/// Returns the names of the caller's active roles.
pub(crate) fn roles(context: &Context) -> Vec<String> {
    // The user `root` has the same number as the role, and the host names users first.
    let name = |id: &u64| if *id == ROOT_ROLE { Some("root".into()) } else { context.name_of(*id) };
    context.caller.roles.iter().filter_map(name).collect()
}

/// Returns the name of the login that acts for the caller, or an empty text.
pub(crate) fn via(context: &Context) -> String {
    let account = actor(&context.caller.roles).and_then(|id| context.name_of(id));
    let parts = account.as_deref().and_then(|it| it.strip_prefix('\'')?.rsplit_once("'@'"));
    parts.map_or("", |(name, _)| name).to_owned()
}

/// Returns the input for a change.
pub(crate) fn change(case: &FullCase<'_>, author: &Author<'_>) -> Input {
    within((case, &InputExtras::default()), author, usize::MAX, BOTH)
}

/// Works as [`change`], but leaves out the structures if they have more than `room` bytes. An
/// input without [`BOTH`] sides lacks `partial`, too.
pub(crate) fn within(
    (case, further): (&FullCase<'_>, &InputExtras),
    author: &Author<'_>,
    room: usize,
    shown: ShownMembers,
) -> Input {
    let unchanged = Summary::default();
    let summary = case.summary.unwrap_or(&unchanged);
    let mut evidence: Evidence = summary.carried().unwrap_or_default();
    let sides = ChangeSides::of(case, evidence.before.take());

    // The structures of both sides are written, or those of neither.
    let members = sides.members(if room > 0 { shown } else { NEITHER });
    let structure_bytes: usize = members.iter().flatten().map(StructureMembers::bytes).sum();
    let fits = structure_bytes <= room;
    let members = members
        .map(|side| if fits { side.unwrap_or_default() } else { StructureMembers::default() });

    // Without a new metadata file, no branch or tag moves. Otherwise only the evidence tells.
    let moves = evidence.moves.as_deref().or(case.summary.is_none().then_some(&[]));
    let mut lacks_members = moves.is_none();
    let mut further_bytes = 0;

    let mut out = Output::default();
    let mut corrections = Vec::new();
    let mut correct = |path: &[&str], correction| {
        corrections.push((path.iter().map(|key| (*key).to_owned()).collect(), correction));
    };
    out.open('{');
    heading(&mut out, case, author);

    let named = [("before", case.before), ("after", case.after)];
    for (((field, side), members), is_shown) in named.into_iter().zip(members).zip(shown) {
        if !is_shown {
            continue;
        }
        let Some(side) = side else {
            out.field(field).raw("null");
            continue;
        };

        out.field(field).open('{');
        let LongValues { before, after } = summary.carried().unwrap_or_default();
        let whole = if field == "before" { before } else { after };
        let is_short = definition(&mut out, side, summary, &whole);
        for (member, is_short) in ["properties", "columns"].into_iter().zip(is_short) {
            if is_short {
                correct(&[field, member], Correction::Incomplete);
            }
        }
        for name in cut_values(summary, side, &whole) {
            correct(&[field, "properties", name], Correction::Unknown);
        }

        let from = out.len();
        members.write(&mut out);
        further_bytes += out.len() - from;
        lacks_members |= !members.is_whole();
        out.close('}');
    }

    out.field("dropped-columns").strings(&summary.dropped);
    out.field("renamed-columns").objects(&summary.renamed, |out, (from, to)| {
        out.field("from").string(from);
        out.field("to").string(to);
    });
    for (member, is_short) in [
        ("dropped-columns", summary.dropped.len() >= NAMES_MAX),
        ("renamed-columns", summary.renamed.len() >= NAMES_MAX),
        ("snapshots", summary.added.len() > SNAPSHOTS_MAX),
    ] {
        if is_short {
            correct(&[member], Correction::Incomplete);
        }
    }

    // A branch jumps if it moves to a snapshot that is not its new child.
    out.field("rollback").flag(append_only::jumps(summary));
    let data = Data::of(case, summary);
    further_bytes += data.write_snapshots(&mut out, &evidence);

    let from = out.len();
    data.write_effects(&mut out, moves, further.totals);
    out.field("time").string(&(timestamp_text(author.time_us).replace(' ', "T") + "Z"));
    out.field("via").string(author.via);
    out.field("merge").flag(further.way == ChangeOrigin::Merge);
    out.field("changed").strings(sides.changed());
    out.field("updates").strings(&evidence.updates);
    let statistics = further.findings(case).statistics;
    out.field("new-rows").raw(statistics.as_deref().unwrap_or("null"));
    if shown == BOTH {
        out.field("partial").flag(lacks_members || evidence.summaries.len() < summary.added.len());
    }
    out.close('}');
    further_bytes += out.len() - from;
    Input { text: out.finish(), lacks_members, further_bytes, structure_bytes, corrections }
}

/// Writes the members that say who does what to which table or view.
fn heading(out: &mut Output, case: &FullCase<'_>, &Author { user, roles, .. }: &Author<'_>) {
    out.field("version").number(1);
    out.field("operation").string(match case.operation {
        Operation::Create => "create",
        Operation::Commit => "commit",
        Operation::Register => "register",
        Operation::Rename => "rename",
        Operation::Drop => "drop",
        Operation::Erase => "erase",
        Operation::Recover => "recover",
        Operation::Restore => "restore",
        Operation::Check => "check",
    });
    out.field("kind").string(case.object.kind.name());
    out.field("user").string(user);
    out.field("roles").strings(roles);
    out.field("catalog").string(&case.warehouse.name);
    out.field("database").strings(case.named().levels);
    out.field("name").string(case.named().name);
}

/// Returns the changed properties of one side whose values may be cut, and are not in `whole`. The
/// values that stay were judged when they were set.
fn cut_values<'s>(
    summary: &'s Summary,
    side: Side<'s>,
    whole: &'s Properties,
) -> impl Iterator<Item = &'s str> {
    let changed = summary.properties.iter().filter(|change| !whole.contains_key(&change.name));
    let changed =
        changed.filter_map(|change| side.definition.properties.get_key_value(&change.name));
    let cut = changed.filter(|(name, value)| may_be_cut(name, value));
    // More cut values than this would not fit into the JSON of one side's properties.
    cut.take(PROPERTIES_BYTES_MAX / TEXT_MAX).map(|(name, _)| name.as_str())
}

/// Writes a side, with the `whole` values in place of cut ones. Returns two flags: true if it has
/// left out properties, and true if it has left out columns.
fn definition(
    out: &mut Output,
    side: Side<'_>,
    summary: &Summary,
    whole: &Properties,
) -> [bool; 2] {
    let definition = side.definition;
    out.field("database").strings(side.levels);
    out.field("name").string(side.name);
    count(out.field("format-version"), side.format);
    out.field("location").string(side.location);

    // The changed properties come first, so that the limit leaves out only others if it can.
    let is_changed =
        |name: &String| summary.properties.binary_search_by(|change| change.name.cmp(name)).is_ok();
    let all = definition.properties.iter();
    let changed = all.clone().filter(|(name, _)| is_changed(name));
    let (mut bytes, mut omitted) = (0, u64::from(may_lack_properties(summary)));
    out.field("properties").open('{');
    for (name, value) in changed.chain(all.filter(|(name, _)| !is_changed(name))) {
        bytes += PROPERTY_BYTES + name.len() + value.len();
        if bytes <= PROPERTIES_BYTES_MAX {
            out.field(name).string(whole.get(name).unwrap_or(value));
        } else {
            omitted += 1;
        }
    }
    out.close('}');
    let lacks_properties = omitted > 0;
    omitted += cut_values(summary, side, whole).count() as u64;
    count(out.field("omitted-properties"), omitted);

    let omitted = columns(out.field("columns"), definition, COLUMNS_BYTES_MAX);
    count(out.field("omitted-columns"), omitted);
    [lacks_properties, omitted > 0]
}

/// Returns the member `columns` with all columns, for an expression that has needed more of them.
pub(super) fn all_columns(definition: &Definition) -> Option<String> {
    let mut out = Output::default();
    (columns(&mut out, definition, ALL_COLUMNS_BYTES_MAX) == 0).then(|| out.finish())
}

/// Writes the first columns, and returns the number of the others.
fn columns(out: &mut Output, definition: &Definition, bytes_max: usize) -> u64 {
    // The state has only the beginning of a very wide table, but knows its number of columns.
    let mut omitted = match definition.extent {
        Extent::Beginning(columns) => columns,
        _ => definition.columns.len() as u64,
    };

    let mut bytes = 0;
    out.open('[');
    for Column { name, sql_type, required, comment, .. } in &definition.columns {
        bytes += COLUMN_BYTES + name.len() + sql_type.len();
        bytes += comment.as_ref().map_or(0, String::len);
        if bytes > bytes_max {
            break;
        }
        omitted = omitted.saturating_sub(1);
        out.open('{');
        out.field("name").string(name);
        out.field("type").string(sql_type);
        out.field("required").flag(*required);
        match comment {
            Some(comment) => out.field("doc").string(comment),
            None => out.field("doc").raw("null"),
        }
        out.close('}');
    }
    out.close(']');
    omitted
}

fn count(out: &mut Output, count: u64) {
    out.number(i64::try_from(count).unwrap_or(i64::MAX));
}
