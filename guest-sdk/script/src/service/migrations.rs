//! The functions of a script that the host calls for an activation: conversions, the migration and
//! the check.

use quorate_guest::service::{Conversion, EntryTypes, KeyBytes, ValueBytes};
use quorate_guest::{CheckPage, Failure, Finding, ReadStore, Severity, WriteStore};

use super::keys::{EntryType, KeyType};
use super::program;
use super::scope::{self, Scope, Store};
use super::values::{Converted, Unfit};
use crate::declared::{DeclaredConversion, DeclaredService};
use crate::engine::Value;

pub struct ScriptConversion {
    declared: &'static DeclaredConversion,
    old: EntryType,
}

impl ScriptConversion {
    pub fn new(service: &'static DeclaredService, declared: &'static DeclaredConversion) -> Self {
        let key = declared.key.as_ref().unwrap_or(&service.tables[declared.table as usize].key);
        let (key, value) = (KeyType::new(service, key), service.type_at(declared.row));
        Self { declared, old: EntryType { key, value } }
    }

    pub fn conversion(&'static self) -> Conversion {
        let table = program().tables[self.declared.table as usize];
        let convert = move |key, row| {
            Scope::pure("a conversion").run_to_end(|| self.convert(*table.types, key, &row))
        };
        Conversion::of_entries(table.with_indexes(), self.declared.from_schema, convert)
            .described(EntryTypes::Described(&self.old), self.declared.key.is_some())
    }

    fn convert(
        &self,
        new: EntryType,
        mut key: KeyBytes,
        row: &ValueBytes,
    ) -> Converted<(KeyBytes, ValueBytes)> {
        let entry = [self.old.value.to_script(&row.0)?, self.old.key.to_script(&key.0)?];
        let mut result = scope::call(self.declared.function, &entry)?;
        if self.declared.key.is_some() {
            if !result.is_array() {
                return Err(Unfit::expected("[key, row]", &result).within("the result"));
            }
            key = new.key.of_script(&result.property("0")?)?;
            result = result.property("1")?;
        }
        Ok((key, ValueBytes(new.value.of_script(&result, "the new row")?)))
    }
}

pub fn hand_schemas() -> Vec<u32> {
    program().declared.migration.iter().flat_map(|it| it.from_schemas.iter().copied()).collect()
}

pub fn cursor_to_script(cursor: Option<&[u8]>) -> Converted<Value> {
    Ok(cursor.map_or(Ok(Value::NULL), Value::of_bytes)?)
}

pub fn cursor_of_script(cursor: &Value) -> Converted<Option<Vec<u8>>> {
    if cursor.is_nothing() {
        return Ok(None);
    }
    let wrong = || Unfit::expected("a Uint8Array or null", cursor).within("the cursor");
    cursor.bytes().map(Some).ok_or_else(wrong)
}

pub fn migrate(
    store: &mut dyn WriteStore,
    from_schema: u32,
    cursor: Option<&[u8]>,
) -> Result<Option<Vec<u8>>, Failure> {
    let migration = program().declared.migration.as_ref().expect("the core knows of a migration");
    Scope { store: Store::Migration(store), ..Scope::pure("a migration") }.run(|| {
        let arguments = [cursor_to_script(cursor)?, Value::of_number(from_schema.into())];
        cursor_of_script(&scope::call(migration.function, &arguments)?)
    })
}

pub fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
    let Some(function) = program().declared.check else { return Ok(CheckPage::default()) };
    Scope { store: Store::Read(store), ..Scope::pure("a check") }.run(|| {
        let page = scope::call(function, &[cursor_to_script(cursor)?])?;
        let mut findings = Vec::new();
        for problem in page.property("problems")?.items()? {
            let note = problem?.shown()?;
            findings.push(Finding { severity: Severity::Error, key: Vec::new(), note });
        }
        Ok(CheckPage { findings, next: cursor_of_script(&page.property("next")?)? })
    })
}
