//! `quorate module inspect`: describes and checks a component file without a cluster.
//!
//! The checks are those of an installation. A cluster can still refuse a file that passes them, for
//! example because another file is installed under the same name and version.

use std::path::PathBuf;

use anyhow::{anyhow, bail};
use clap::Args;
use quorate::types::ModuleDigest;
use quorate::wasm::{Inspection, LoadError, Needs, Runtime, RuntimeOptions};
use quorate_wire::{Description, Relation, RelationColumn};
use serde_json::json;

use super::read;
use crate::{Exit, table};

#[derive(Args)]
pub(super) struct Arguments {
    /// Component file
    file: PathBuf,
    /// Print one JSON object instead of tables
    #[arg(long)]
    json: bool,
}

/// The results of an inspection.
struct Report {
    size_bytes: usize,
    digest: String,
    /// `None` if the file is not a valid component.
    inspection: Option<Inspection>,
    /// `None` if the module cannot be loaded.
    description: Option<Description>,
    /// `None` if the module cannot be loaded.
    needs: Option<Needs>,
    problems: Vec<String>,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Exit> {
    let file = &arguments.file;
    let bytes = read(file)?;
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 })?;
    let report = Report::of(&runtime, &bytes)?;
    if arguments.json {
        table::print(&report.json().to_string())?;
    } else {
        report.print()?;
    }
    let statements = report.description.iter().flat_map(|description| &description.statements);
    for statement in statements.filter(|statement| is_taken_by_host(&statement.syntax)) {
        table::print_error(&format!(
            "warning: the host answers '{}' itself, so the module never gets it; begin the \
             statement with another word",
            statement.syntax
        ));
    }
    if report.problems.is_empty() {
        return Ok(());
    }
    Err(anyhow!("{} would be refused: {}", file.display(), report.problems.join("; ")).into())
}

/// Returns whether the host takes all statements that begin like `syntax`.
fn is_taken_by_host(syntax: &str) -> bool {
    // For `GRANT` and `REVOKE`, the object decides, and a syntax need not name one. Savepoints go
    // to the module first.
    let verbs = ["GRANT ", "REVOKE ", "SAVEPOINT ", "RELEASE "];
    let may_reach_module = verbs.iter().any(|verb| syntax.starts_with(verb));
    let is_host_statement = !matches!(quorate_sql::host_statement(syntax), Ok(None));
    quorate_sql::is_query(syntax) || is_host_statement && !may_reach_module
}

impl Report {
    /// # Errors
    /// If the file cannot be inspected on this machine.
    fn of(runtime: &Runtime, bytes: &[u8]) -> Result<Self, Exit> {
        let mut problems = Vec::new();
        let inspection = unless_refused(runtime.inspect(bytes), &mut problems)?;
        let module = unless_refused(runtime.load(bytes), &mut problems)?;
        let needs = module.as_ref().map(|module| module.needs().clone());
        let description = module.map(|module| module.description().clone());
        let digest = ModuleDigest::of(bytes).to_string();
        Ok(Self { size_bytes: bytes.len(), digest, inspection, description, needs, problems })
    }

    fn print(&self) -> std::io::Result<()> {
        let mut facts = Vec::new();
        let mut fact = |name: &str, value| facts.push([name.to_owned(), value]);
        let or_none = |list: String| if list.is_empty() { "none".to_owned() } else { list };
        let schemas = |schemas: &[u32]| {
            or_none(schemas.iter().map(u32::to_string).collect::<Vec<_>>().join(", "))
        };
        if let Some(description) = &self.description {
            fact("Name", description.name.clone());
            fact("Version", description.version.clone());
            fact("Kind", kind(description).to_owned());
        }
        fact("Digest", self.digest.clone());
        fact("Size", format!("{} bytes", self.size_bytes));
        if let Some(inspection) = &self.inspection {
            fact("Interface", or_none(inspection.interface.clone().unwrap_or_default()));
        }
        if let Some(Needs { level, release, interface }) = &self.needs {
            fact(
                "Needs",
                format!("release {release} and cluster version {level}, for {interface}"),
            );
        }
        if let Some(description) = self.description.as_ref().filter(|it| !it.is_rule()) {
            fact("Schema", description.schema.to_string());
            fact("MigratesFrom", schemas(&description.migrates_from));
            fact("Serves", schemas(&description.serves));
            let fuel = description.limits.fuel;
            let beside = fuel.min(quorate_wire::fuel::BESIDE_MAX);
            let raised = if beside < fuel { ", unless module_fuel raises that" } else { "" };
            fact("Fuel", format!("{fuel} per command; {beside} beside the default module{raised}"));
            fact("Memory", format!("{} bytes", description.limits.memory_bytes));
        }
        fact("Problems", or_none(self.problems.join("\n")));
        print(["Property", "Value"], facts)?;
        if let Some(inspection) = &self.inspection {
            let imports = inspection.imports.iter();
            let imports = imports.map(|import| [import.name.clone(), import.allowed.to_string()]);
            print(["Import", "Allowed"], imports.collect())?;
        }
        let Some(description) = &self.description else { return Ok(()) };
        let relations = description.relations.iter();
        let relations = relations.map(|relation| [relation.name.to_string(), columns(relation)]);
        print(["Relation", "Columns"], relations.collect())?;
        let statements = description.statements.iter().map(|statement| {
            let kind = if statement.writes { "command" } else { "read" };
            [statement.syntax.clone(), kind.to_owned()]
        });
        print(["Statement", "Kind"], statements.collect())
    }

    fn json(&self) -> serde_json::Value {
        let description = self.description.as_ref();
        let relation = |relation: &Relation| {
            let columns = relation.columns.iter().map(|column| {
                json!({
                    "name": column.name,
                    "type": type_name(column),
                    "constrainable": column.constrainable,
                })
            });
            json!({ "name": relation.name.to_string(), "columns": columns.collect::<Vec<_>>() })
        };
        let imports = self.inspection.as_ref().map(|inspection| {
            let imports = inspection.imports.iter();
            let import = imports.map(|one| json!({ "name": one.name, "allowed": one.allowed }));
            import.collect::<Vec<_>>()
        });
        json!({
            "name": description.map(|it| &it.name),
            "version": description.map(|it| &it.version),
            "kind": description.map(kind),
            "digest": self.digest,
            "size_bytes": self.size_bytes,
            "interface": self.inspection.as_ref().and_then(|it| it.interface.as_ref()),
            "needs": self.needs.as_ref().map(|it| {
                json!({ "release": it.release, "level": it.level.0, "interface": it.interface })
            }),
            "imports": imports,
            "schema": description.map(|it| it.schema),
            "migrates_from": description.map(|it| &it.migrates_from),
            "serves": description.map(|it| &it.serves),
            "relations": description.map(|it| it.relations.iter().map(relation).collect::<Vec<_>>()),
            "statements": description.map(|it| {
                let statements = it.statements.iter();
                let one = statements.map(|one| json!({ "syntax": one.syntax, "writes": one.writes }));
                one.collect::<Vec<_>>()
            }),
            "limits": description.filter(|it| !it.is_rule()).map(|it| {
                json!({ "fuel": it.limits.fuel, "memory_bytes": it.limits.memory_bytes })
            }),
            "problems": self.problems,
        })
    }
}

/// Returns the value. If the runtime refused the file, returns `None` and adds the reason to
/// `problems`.
///
/// # Errors
/// If this machine could not examine the file.
fn unless_refused<T>(
    examined: Result<T, LoadError>,
    problems: &mut Vec<String>,
) -> anyhow::Result<Option<T>> {
    let refusal = match examined {
        Ok(value) => return Ok(Some(value)),
        Err(LoadError::Fault(fault)) => bail!("cannot inspect the file here: {fault}"),
        Err(refusal) => refusal,
    };
    let problem = refusal.to_string();
    // Inspecting and loading can find the same problem.
    if !problems.contains(&problem) {
        problems.push(problem);
    }
    Ok(None)
}

fn kind(description: &Description) -> &'static str {
    if description.is_rule() { "rule" } else { "module" }
}

fn columns(relation: &Relation) -> String {
    let columns = relation.columns.iter();
    let typed = columns.map(|column| format!("{} {}", column.name, type_name(column)));
    typed.collect::<Vec<_>>().join(", ")
}

fn type_name(column: &RelationColumn) -> String {
    format!("{:?}", column.column_type).to_lowercase()
}

/// Prints a table, unless it has no rows.
fn print(header: [&str; 2], rows: Vec<[String; 2]>) -> std::io::Result<()> {
    if rows.is_empty() { Ok(()) } else { table::print_table(header, rows) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_that_never_reach_a_module_are_told_from_those_that_do() {
        for taken in ["SET name text", "commit id", "SELECT key", "SHOW STATUS", "DROP USER .."] {
            assert!(is_taken_by_host(taken), "{taken}");
        }
        for free in [
            "PUT name text",
            "SHOW ..",
            "SET CATALOG name",
            "GRANT .. ON .. TO ..",
            "SAVEPOINT name",
        ] {
            assert!(!is_taken_by_host(free), "{free}");
        }
    }
}
