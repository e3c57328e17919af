//! The parts of a table that a restore keeps for later snapshots and for running writers.
//!
//! No conflict stops such a writer: it loads the table again, and commits the files that it has
//! written with the schema of before.

use std::collections::{BTreeMap, BTreeSet};

use crate::metadata::error::{Result, ensure};
use crate::metadata::holds::is_reserved;
use crate::metadata::json::find_number;
use crate::metadata::mapping::{MAPPING, Mapping};
use crate::metadata::schema::{Index, Narrower, Schema};
use crate::metadata::streaming::writer;
use crate::metadata::{Field, PartitionField, PartitionSpec, Table, Transform, Type, sources};

/// The number of columns or writers that one warning names, and the characters of each name.
const NAMES_MAX: usize = 8;
const NAME_CHARS_MAX: usize = 160;

/// Joins the first names. Returns `None` if there are none.
pub fn listed<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<String> {
    let first = names.by_ref().take(NAMES_MAX);
    let mut shown: Vec<String> =
        first.map(|name| name.chars().take(NAME_CHARS_MAX).collect()).collect();
    shown.extend(names.next().map(|_| "..".to_owned()));
    (!shown.is_empty()).then(|| shown.join(", "))
}

/// Returns the schema of the moment, changed so that it reads the files of all schemas that `table`
/// has had since, and those of `other`.
pub(super) fn schema(
    table: &Table<'_>,
    then: &Table<'_>,
    other: Option<Schema>,
    warnings: &mut Vec<String>,
) -> Result<Schema> {
    // A table that returns to earlier columns gets the id of their schema again.
    let snapshots = table.snapshots.iter().skip(then.snapshots.len());
    let mut used: BTreeSet<i64> =
        snapshots.filter_map(|one| find_number(&one.json, "schema-id").ok()).collect();
    used.insert(table.current_schema_id.into());
    let last = then.schemas.iter().map(|one| one.id).max();
    let since = table.schemas.iter();
    let since = since.filter(|one| Some(one.id) > last || used.contains(&one.id.into()));
    let (mut schema, mut narrower) = (then.schema()?, Narrower::default());
    let mut identifiers = BTreeSet::new();
    for later in since.map(|one| Schema::parse(&one.json)).chain(other.map(Ok)) {
        let later = later?;
        schema.widen(&later, &mut narrower);
        identifiers.extend(later.identifier_field_ids);
    }
    let index = Index::new(&schema)?;
    let stop = "had another type, which cannot be read as the restored type. Stop all \
                writers that still use it";
    for (ids, what) in [
        (narrower.widened, "keeps its wider type, because writers may still use that"),
        (narrower.optional, "is optional, because writers may still leave it empty"),
        (narrower.incompatible, stop),
    ] {
        let names = listed(ids.iter().filter_map(|id| Some(index.get(*id)?.name.as_str())));
        warnings.extend(names.map(|names| format!("column {names} {what}")));
    }
    // With a part of the key, an upsert would replace other rows.
    if !schema.has_valid_identifier()? {
        schema.identifier_field_ids.clear();
        warnings.push("it has no identifier fields, because one of them is optional".to_owned());
    }
    with_needed(schema, table, identifiers, warnings)
}

/// Adds the columns that later partition specs use, and the later `identifiers`, by which writers
/// delete rows. Engines cannot read a table that has a spec or such deletes without their columns.
fn with_needed(
    mut schema: Schema,
    table: &Table<'_>,
    mut identifiers: BTreeSet<i32>,
    warnings: &mut Vec<String>,
) -> Result<Schema> {
    let mut used = BTreeSet::new();
    for spec in &table.partition_specs {
        used.extend(sources(&spec.json)?.concat());
    }
    let index = Index::new(&schema)?;
    used.retain(|id| index.get(*id).is_none());
    identifiers.retain(|id| index.get(*id).is_none() && !used.contains(id));
    if used.is_empty() && identifiers.is_empty() {
        return Ok(schema);
    }
    let present = table.schema()?;
    let index = Index::new(&present)?;
    let name = |id: &i32| Some(index.get(*id)?.name.as_str());
    for name in used.iter().filter_map(name) {
        warnings.push(format!("column {name} stays, because a later partition spec uses it"));
    }
    // Engines cannot do without such a column, so it takes another name if its own is taken.
    table_merge(&mut schema.fields, &present.fields, &used, true)?;
    if let Some(names) = listed(identifiers.iter().filter_map(name)) {
        let mut fields = schema.fields.clone();
        if table_merge(&mut fields, &present.fields, &identifiers, false).is_ok() {
            schema.fields = fields;
            warnings.push(format!("column {names} stays, because writers may delete rows by it"));
        } else {
            warnings.push(format!(
                "the later column {names} goes, because an earlier one has its name. Stop all \
                 writers that delete rows by it"
            ));
        }
    }
    Ok(schema)
}

/// Copies the fields with the wanted ids, and the structs around them, as optional fields.
fn table_merge(
    fields: &mut Vec<Field>,
    from: &[Field],
    wanted: &BTreeSet<i32>,
    renames: bool,
) -> Result<()> {
    for field in from {
        let mut kind = field.kind.clone();
        if let Type::Struct(inner) = &field.kind {
            let own = fields.iter_mut().find(|own| own.id == field.id);
            if let Some(Field { kind: Type::Struct(own), .. }) = own {
                table_merge(own, inner, wanted, renames)?;
                continue;
            }
            let mut own = Vec::new();
            table_merge(&mut own, inner, wanted, renames)?;
            if own.is_empty() {
                continue;
            }
            kind = Type::Struct(own);
        } else if !wanted.contains(&field.id) {
            continue;
        }
        let is_free = |name: &str| fields.iter().all(|own| !own.name.eq_ignore_ascii_case(name));
        let name = &field.name;
        ensure(renames || is_free(name), || format!("another column has the name {name}"))?;
        fields.push(Field::new(field.id, &free_name(name, field.id, is_free), false, kind));
    }
    Ok(())
}

/// Returns the first free one of a name, the name with an id, and that with more and more `_`.
fn free_name(name: &str, id: i32, is_free: impl Fn(&str) -> bool) -> String {
    let others = (0..).map(|count| format!("{name}_{id}{}", "_".repeat(count)));
    [name.to_owned()].into_iter().chain(others).find(|it| is_free(it)).unwrap_or_default()
}

/// Renames the fields of the partition specs since the moment that have the name of another column
/// in `schema`. Java's library cannot load such a table. Files name the fields by their ids.
pub(super) fn free_partition_names(
    table: &mut Table<'_>,
    then: &Table<'_>,
    schema: &Schema,
    warnings: &mut Vec<String>,
) -> Result<()> {
    let (last, index) = (then.partition_specs.iter().map(|it| it.id).max(), Index::new(schema)?);
    for item in table.partition_specs.iter_mut().filter(|it| Some(it.id) > last) {
        let mut spec = PartitionSpec::parse(&item.json)?;
        for at in 0..spec.fields.len() {
            let PartitionField { name, source_id, .. } = spec.fields[at].clone();
            if index.find(&name).is_none_or(|id| id == source_id) {
                continue;
            }
            let is_free = |name: &str| {
                index.find(name).is_none() && spec.fields.iter().all(|other| other.name != name)
            };
            let new = free_name(&name, source_id, is_free);
            warnings.push(format!("the later partition field {name} is called {new} now"));
            spec.fields[at].name = new;
            item.json = spec.to_json().into();
        }
    }
    Ok(())
}

/// Returns the partition spec of the moment with the later fields as `void`, if it needs them. In
/// format version 1, the id of a field is its position, so engines could add no field after a gap.
pub(super) fn padded_spec(table: &Table<'_>, then: &str) -> Result<Option<PartitionSpec>> {
    if table.format_version > 1 {
        return Ok(None);
    }
    let (mut spec, schema) = (PartitionSpec::parse(then)?, table.schema()?);
    let (count, index) = (spec.fields.len(), Index::new(&schema)?);
    for later in table.partition_specs.iter().rev() {
        let fields = PartitionSpec::parse(&later.json)?.fields;
        for (at, mut field) in fields.into_iter().enumerate().skip(spec.fields.len()) {
            // Engines cannot load a table whose spec in use names no column.
            if index.get(field.source_id).is_none() {
                break;
            }
            if spec.fields.iter().any(|own| own.name == field.name) {
                field.name = format!("{}_{at}", field.name);
            }
            field.transform = Transform::Void;
            spec.fields.push(field);
        }
    }
    Ok((spec.fields.len() > count).then_some(spec))
}

/// Returns the name mapping that reads the files without field ids of both times. Without one,
/// Java's library reads their columns by position.
pub(super) fn mapping(
    table: &Table<'_>,
    then: &Table<'_>,
    warnings: &mut Vec<String>,
) -> Result<Option<String>> {
    let (earlier, present) = (then.properties.get(MAPPING), table.properties.get(MAPPING));
    let later = present.filter(|_| present != earlier).and_then(|text| Mapping::parse(text).ok());
    let Some(later) = later else { return Ok(earlier.cloned()) };
    let own = earlier.and_then(|text| Mapping::parse(text).ok());
    let mut both = own.clone().unwrap_or_else(|| later.clone());
    if own.is_none() {
        // Files that are added from now on have the names of the moment.
        both.unite(&Mapping::of(&then.schema()?.fields));
    } else if !both.unite(&later) {
        warnings.push(format!(
            "a name in {MAPPING} means the column of that point in time again. Later snapshots \
             read files without field ids wrongly, so do not cherry-pick them"
        ));
    }
    if Some(&both) == own.as_ref() {
        return Ok(earlier.cloned());
    }
    warnings.push(format!("property {MAPPING} keeps the names that later snapshots need"));
    Ok(if both == later { present.cloned() } else { Some(both.to_json()) })
}

/// Returns the warning for the streaming writers whose snapshots leave the branches of `old`.
pub fn streams(old: &Table<'_>, new: &Table<'_>) -> Result<Option<String>> {
    let all: BTreeMap<_, _> = old.snapshots.iter().map(|one| (one.id, one)).collect();
    let moved = |name: &str| !is_reserved(name) && old.refs.get(name) != new.refs.get(name);
    let [before, after] = [old, new].map(|table| {
        let mut reached = BTreeSet::new();
        for (_, head) in table.refs.iter().filter(|(name, one)| one.is_branch && moved(name)) {
            let mut next = Some(head.snapshot_id);
            while let Some(one) = next.filter(|id| reached.insert(*id)).and_then(|id| all.get(&id))
            {
                next = find_number(&one.json, "parent-snapshot-id").ok();
            }
        }
        reached
    });
    let mut writers = BTreeSet::new();
    for snapshot in before.difference(&after).filter_map(|id| all.get(id)) {
        writers.extend(writer(&snapshot.json)?);
    }
    Ok(listed(writers.iter().map(String::as_str)).map(|names| {
        format!(
            "it loses rows that streaming writers do not send again, unless you start them from \
             an earlier position: {names}"
        )
    }))
}
