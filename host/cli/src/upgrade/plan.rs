//! Finds out what an upgrade would do, and whether it can be undone.

use std::time::Duration;

use anyhow::{Context, bail};
use quorate::cluster::VERSION;
use quorate::cluster::upgrade::{compare_release, frontend_too_old, is_too_old};
use quorate::proto::client::Row;
use quorate::types::{FrontendProblem, Level, ModuleDigest};

use super::carried;
use crate::client::{Client, latest_rows};
use crate::edition::CATALOG;
use crate::module::TIMEOUT;
use crate::module::migration::PendingMigration;
use crate::table;

/// Lists the tables whose next append the program's catalog would refuse or change.
const EFFECTS: &str = "SHOW PROC '/upgrade'";

/// The steps that a cluster lacks.
pub struct Plan {
    frontends: Vec<Frontend>,
    /// The level in force.
    pub level: Level,
    pub active: Active,
    pub catalog: Catalog,
}

/// A frontend that has joined.
pub struct Frontend {
    pub address: String,
    /// The release of its program; `None` if it does not answer.
    version: Option<String>,
    /// The level in force, as the answering frontend knows it.
    level: Level,
    /// The highest level that it has announced.
    pub newest: Level,
    pub problems: Vec<FrontendProblem>,
}

/// The active module.
pub struct Active {
    name: String,
    /// Name and version.
    pub module: String,
    digest: String,
    schema: u32,
    migrates_from: Vec<u32>,
    /// The release that it came with, if any.
    release: Option<String>,
    migration: Option<PendingMigration>,
}

/// The effect of the upgrade on the active module.
pub enum Catalog {
    /// It is no catalog, so it stays.
    Absent,
    /// It is the program's catalog.
    Present,
    /// It is the program's catalog, whose migration has not ended.
    Migrating { is_stopped: bool },
    /// It stays, for this reason.
    Kept(String),
    /// The program's catalog replaces it.
    Replaced,
}

impl Plan {
    /// Asks the cluster. With `replaces_any`, a module of the operator's own is replaced too.
    pub async fn read(client: &mut Client, replaces_any: bool) -> anyhow::Result<Self> {
        let frontends = frontends(client).await?;
        let is_old = |frontend: &&Frontend| frontend.version.as_deref().is_some_and(is_too_old);
        if let Some(old) = frontends.iter().find(is_old) {
            bail!("nothing was changed: {}", frontend_too_old(&old.address));
        }

        let level = frontends.first().map_or(Level::FIRST, |frontend| frontend.level);
        let active = Active::read(client).await?;
        let is_own =
            CATALOG.is_some_and(|file| active.digest == ModuleDigest::of(file).to_string());
        let is_newer = |release: &String| compare_release(release).is_some_and(|it| it.is_gt());
        let catalog = match (&active.release, &active.migration) {
            // The module of a program that embeds the server has a release too.
            _ if !active.is_catalog() && !replaces_any => Catalog::Absent,
            _ if CATALOG.is_none() => Catalog::Kept("this build has no lake".to_owned()),
            _ if frontends.iter().any(|frontend| !frontend.is_upgraded()) => {
                Catalog::Kept("not all frontends run this program".to_owned())
            }
            (_, None) if is_own => Catalog::Present,
            (_, Some(migration)) if is_own => {
                Catalog::Migrating { is_stopped: migration.is_stopped }
            }
            (None, _) if !replaces_any => Catalog::Kept(
                "it did not come with a release. --replace-catalog replaces it".to_owned(),
            ),
            (Some(release), _) if is_newer(release) && !replaces_any => {
                Catalog::Kept(format!("it came with the newer release {release}"))
            }
            _ => Catalog::Replaced,
        };
        Ok(Self { frontends, level, active, catalog })
    }

    /// Returns whether the upgrade would change nothing.
    pub fn is_empty(&self) -> bool {
        let stays = matches!(self.catalog, Catalog::Absent | Catalog::Present | Catalog::Kept(_));
        self.level >= Level::NEWEST && stays
    }

    /// Returns why the upgrade cannot begin, and what to do.
    pub fn obstacle(&self) -> Option<String> {
        let behind = self.frontends.iter().filter(|frontend| !frontend.is_upgraded());
        let behind: Vec<&str> = behind.map(|frontend| frontend.address.as_str()).collect();
        if !behind.is_empty() {
            return Some(format!(
                "all frontends must run release {VERSION}, as this command does; start it on {}, \
                 or drop frontends that are gone",
                behind.join(", ")
            ));
        }
        let (Catalog::Replaced, active) = (&self.catalog, &self.active) else { return None };
        if active.module == carried::MODULE {
            return Some(format!(
                "{} is another build of the same version, and a version names one content; build \
                 the program with a higher version",
                active.module
            ));
        }
        if let Some(PendingMigration { progress, .. }) = &active.migration {
            return Some(format!("{} must end its migration first: {progress}", active.module));
        }
        let takes_rows =
            carried::SCHEMA == active.schema || carried::MIGRATES_FROM.contains(&active.schema);
        (active.is_catalog() && !takes_rows).then(|| {
            format!(
                "the program's catalog cannot migrate schema {} of {}",
                active.schema, active.module
            )
        })
    }

    /// Returns further rows of the plan, about the next append to each table.
    pub async fn effects(&self, client: &mut Client, timeout: Duration) -> Vec<[String; 2]> {
        let is_replaced = matches!(self.catalog, Catalog::Replaced) && self.active.is_catalog();
        if !is_replaced || self.obstacle().is_some() {
            return Vec::new();
        }
        table::print_error(&format!("trying {} on each table", carried::MODULE));
        let told = match latest_rows(client, EFFECTS, timeout).await {
            Err(error) => vec![format!("not checked: {error:#}")],
            Ok(found) if found.rows.is_empty() => {
                vec!["no rule refuses one, and no table loses a property".to_owned()]
            }
            Ok(found) => {
                let lines = found.rows.iter().map(|row| {
                    let cell = |column| table::cell(&found, row, column).unwrap_or_default();
                    format!("{}: {}: {}", cell("Effect"), cell("Object"), cell("Reason"))
                });
                lines.collect()
            }
        };
        told.into_iter().map(|value| ["NextAppend".to_owned(), value]).collect()
    }

    /// Returns the plan as properties and values.
    pub fn rows(&self) -> Vec<[String; 2]> {
        let mut rows = vec![["Release".to_owned(), VERSION.to_owned()]];
        let mut add = |property: &str, value: String| rows.push([property.to_owned(), value]);
        for frontend @ Frontend { address, version, .. } in &self.frontends {
            let state =
                version.as_ref().map_or("does not answer".into(), |it| format!("runs {it}"));
            add("Frontend", format!("{address} {state}"));
            for problem in frontend.troubles() {
                add("Problem", format!("{address}: {}", problem.text));
            }
        }
        let (level, newest, active) = (self.level, Level::NEWEST, &self.active);
        if level < newest {
            add("Level", format!("rises from {level} to {newest}"));
            add(
                "ProgramRollback",
                "not possible once the cluster version has risen; save a backup".into(),
            );
        } else {
            add("Level", format!("stays {level}"));
        }
        let module = &active.module;
        match &self.catalog {
            Catalog::Absent => add("Module", format!("{module} stays")),
            Catalog::Present => add("Catalog", format!("{module} is active already")),
            Catalog::Migrating { .. } => add("Catalog", format!("{module} ends its migration")),
            Catalog::Kept(reason) => add("Catalog", format!("{module} stays: {reason}")),
            Catalog::Replaced => {
                add("Catalog", format!("{} replaces {module}", carried::MODULE));
                add("Migration", active.planned_migration());
                add("CatalogRollback", active.rollback());
            }
        }
        rows
    }
}

impl Frontend {
    /// Returns the problems that need a repair.
    pub fn troubles(&self) -> impl Iterator<Item = &FrontendProblem> {
        self.problems.iter().filter(|problem| !problem.kind.is_note())
    }

    fn is_upgraded(&self) -> bool {
        self.version.as_deref() == Some(VERSION)
    }
}

/// Returns the frontends that have joined.
pub async fn frontends(client: &mut Client) -> anyhow::Result<Vec<Frontend>> {
    let found = latest_rows(client, "SHOW FRONTENDS", TIMEOUT).await?;
    let frontends = found.rows.iter().filter_map(|row| {
        let cell = |column| table::cell(&found, row, column);
        let level =
            |column| cell(column).and_then(|it| it.parse().ok()).map_or(Level::FIRST, Level);
        // A frontend registers its ports when it joins.
        cell("QueryPort").filter(|port| port != "0")?;
        Some(Frontend {
            address: format!("{}:{}", cell("IP")?, cell("EditLogPort")?),
            version: cell("Version"),
            level: level("Level"),
            newest: level("NewestLevel"),
            problems: FrontendProblem::from_cell(cell("Problems").as_deref()),
        })
    });
    Ok(frontends.collect())
}

impl Active {
    async fn read(client: &mut Client) -> anyhow::Result<Self> {
        let modules = latest_rows(client, "SHOW MODULES", TIMEOUT).await?;
        let is_default = |row: &&Row| {
            let cell = |column| table::cell(&modules, row, column);
            cell("ActiveSinceLsn").is_some() && cell("Kind").as_deref() != Some("beside")
        };
        let row = modules.rows.iter().find(is_default);
        let row = row.context("no module is active: the cluster is still being founded")?;

        let cell = |column| table::cell(&modules, row, column);
        let required =
            |column| cell(column).with_context(|| format!("the frontend sent no {column}"));
        Ok(Self {
            name: required("Name")?,
            module: format!("{}@{}", required("Name")?, required("Version")?),
            digest: required("Digest")?,
            schema: required("Schema")?.parse()?,
            migrates_from: serde_json::from_str(&required("MigratesFrom")?)?,
            release: cell("ShippedWith"),
            migration: PendingMigration::of(&modules, row),
        })
    }

    /// Returns whether the module has the name of the program's catalog, and thus its rows.
    fn is_catalog(&self) -> bool {
        self.name == carried::NAME
    }

    fn planned_migration(&self) -> String {
        let (from, to) = (self.schema, carried::SCHEMA);
        if !self.is_catalog() {
            format!("the rows of {} stay stored, but clients cannot see them", self.module)
        } else if from == to {
            "none".to_owned()
        } else {
            format!("from schema {from} to {to}, step by step while clients work")
        }
    }

    fn rollback(&self) -> String {
        let Self { module, schema, migrates_from, .. } = self;
        if !self.is_catalog()
            || *schema == carried::SCHEMA
            || migrates_from.contains(&carried::SCHEMA)
        {
            "possible, with `quorate module rollback`".to_owned()
        } else {
            format!("not possible: {module} cannot read rows of schema {}", carried::SCHEMA)
        }
    }
}
