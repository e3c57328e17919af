//! `quorate lake import`: takes tables over from another catalog.
//!
//! No file is copied or changed: this catalog gets the documents to which the other one points. The
//! command can be interrupted and repeated.

mod old;
mod sqlite;

use std::collections::BTreeMap;

use anyhow::anyhow;
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use quorate::documents::Location;
use reqwest::StatusCode;

use super::catalog::{Catalog, Source};
use super::files::{Files, location};
use super::iceberg::{Metadata, document_number};
use super::rest::{Loaded, Object, Refused, Rest, is};
use crate::login::Access;
use crate::{Exit, table};
use old::{Content, Old};

/// Number of tables that are taken over at once.
const PARALLEL: usize = 8;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// The old catalog: the URL of an Iceberg REST catalog, or the SQLite file of PyIceberg
    #[arg(long, value_name = "URL|FILE")]
    from: String,
    /// Name of the warehouse or catalog there, if there are several
    #[arg(long, default_value = "")]
    warehouse: String,
    /// Bearer token for the old catalog
    #[arg(long, env = "QUORATE_IMPORT_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// Client id and secret for the old catalog, as ID:SECRET
    #[arg(long, env = "QUORATE_IMPORT_CREDENTIAL", hide_env_values = true)]
    #[arg(conflicts_with = "token")]
    credential: Option<String>,
    /// Scope of the token that the old catalog issues for --credential
    #[arg(long, default_value = "catalog")]
    scope: String,
    /// Take the tables over; without this option, the old catalog is only read
    #[arg(long)]
    yes: bool,
}

/// The result for one table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    Taken,
    /// It was taken over before.
    Known,
    /// It was left out for this reason.
    Skipped(String),
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, from, warehouse, token, credential, scope, yes } = arguments;
    let catalog = source.connect().await?;
    let new = catalog.rest().await?;
    let access = Access { token, credential, scope, tls: None };
    let old = Old::open(&from, &warehouse, &access).await?;
    let bar = table::progress_bar("{spinner} {human_pos} tables and views found");
    let content = old.read(&bar).await?;
    bar.finish_and_clear();
    let (namespaces, objects) = (content.namespaces.len(), content.objects.len());
    table::print_error(&format!(
        "the old catalog has {namespaces} namespaces with {objects} tables and views"
    ));
    if !yes {
        for (object, loaded) in &content.objects {
            if let Err(reason) = find(loaded, &catalog.warehouse) {
                skipped(object, &reason)?;
            }
        }
        table::print_error(
            "first stop everything that writes to these tables through the old catalog, and then use \
             only this one: later commits to the old catalog would be lost here, and each catalog \
             could delete files that only the other one needs",
        );
        return Err(anyhow!("nothing was done; repeat it with --yes").into());
    }
    let bar = table::progress_bar("{bar:40} {pos}/{len} tables and views {eta}");
    bar.set_length(objects as u64);
    let outcomes = import(&new, &catalog, &content, &bar).await;
    bar.finish_and_clear();
    let outcomes = outcomes
        .map_err(|error| error.context("interrupted; repeat the command to take over the rest"))?;
    tell(&outcomes)?;
    check_unchanged(&content, &old.read(&ProgressBar::hidden()).await?)?;
    let skipped = |outcome: &&Outcome| matches!(outcome, Outcome::Skipped(_));
    match outcomes.values().filter(skipped).count() {
        0 => Ok(()),
        some => Err(anyhow!("{some} tables and views were not taken over").into()),
    }
}

/// Creates the namespaces, and registers the tables and views.
///
/// # Errors
/// If this catalog cannot be reached or does not work. Then some may be taken over.
async fn import(
    new: &Rest,
    catalog: &Catalog,
    content: &Content,
    progress: &ProgressBar,
) -> anyhow::Result<BTreeMap<Object, Outcome>> {
    for (namespace, properties) in &content.namespaces {
        if !new.create(namespace, properties).await? {
            new.add(namespace, properties).await?;
        }
    }
    let taken = content.objects.iter().map(|(object, loaded)| async move {
        let outcome = match find(loaded, &catalog.warehouse) {
            Ok(loaded) => take(new, &catalog.files, object, loaded).await?,
            Err(reason) => Outcome::Skipped(reason),
        };
        progress.inc(1);
        anyhow::Ok((object.clone(), outcome))
    });
    stream::iter(taken).buffer_unordered(PARALLEL).try_collect().await
}

/// Returns the document of a table, or the reason why it cannot be taken over.
fn find<'a>(loaded: &'a Result<Loaded, String>, folder: &Location) -> Result<&'a Loaded, String> {
    let loaded = loaded.as_ref().map_err(Clone::clone)?;
    let document = location(&loaded.document).map_err(|error| error.to_string())?;
    if document.is_in(folder) {
        return Ok(loaded);
    }
    Err(format!(
        "its metadata is at {document}, outside of {folder}. Create another catalog for that folder, \
         and take it over there"
    ))
}

async fn take(new: &Rest, files: &Files, object: &Object, old: &Loaded) -> anyhow::Result<Outcome> {
    match new.register(object, &old.document, false).await {
        Ok(()) => return Ok(Outcome::Taken),
        Err(error) if is(&error, StatusCode::CONFLICT) => {}
        Err(error) => return skip(error),
    }
    let own = match new.load(object).await {
        Ok(own) => own,
        Err(error) => return skip(error),
    };
    if own.document == old.document {
        return Ok(Outcome::Known);
    }
    let mut uuid = old.uuid.clone();
    if uuid.is_empty()
        && let Some(document) = files.read(&old.document).await?
    {
        uuid = Metadata::parse(&document)?.uuid.unwrap_or_default();
    }
    let reason = if own.uuid != uuid {
        "this catalog has another object with this name"
    } else if document_number(&own.document) >= document_number(&old.document) {
        return Ok(Outcome::Known);
    } else {
        "the old catalog has changed it since it was taken over. Drop it here without PURGE, and \
         repeat the command"
    };
    Ok(Outcome::Skipped(reason.to_owned()))
}

/// Skips an object that the catalog has refused. Other errors would concern all objects.
fn skip(error: anyhow::Error) -> anyhow::Result<Outcome> {
    match error.downcast_ref::<Refused>() {
        Some(refused) if refused.status.is_client_error() => {
            Ok(Outcome::Skipped(refused.message.clone()))
        }
        _ => Err(error),
    }
}

fn skipped(object: &Object, reason: &str) -> std::io::Result<()> {
    table::print(&format!("skipped {object}: {reason}"))
}

fn tell(outcomes: &BTreeMap<Object, Outcome>) -> Result<(), Exit> {
    let (mut taken, mut known, mut left) = (0, 0, 0);
    for (object, outcome) in outcomes {
        match outcome {
            Outcome::Taken => taken += 1,
            Outcome::Known => known += 1,
            Outcome::Skipped(reason) => {
                left += 1;
                skipped(object, reason)?;
            }
        }
    }
    table::print(&format!("{taken} taken over, {known} taken over before, {left} skipped"))?;
    Ok(())
}

/// Fails if the old catalog has changed while it was read.
fn check_unchanged(before: &Content, after: &Content) -> Result<(), Exit> {
    let is_changed = |(object, loaded): &(&Object, &Result<Loaded, String>)| {
        before.objects.get(*object) != Some(loaded)
    };
    let changed: Vec<_> = after.objects.iter().filter(is_changed).collect();
    if changed.is_empty() {
        return Ok(());
    }
    for (object, _) in &changed {
        table::print_error(&format!("{object} has changed in the old catalog"));
    }
    Err(anyhow!(
        "somebody still writes to {} tables through the old catalog. Stop that, drop these tables here \
         without PURGE, and repeat the command",
        changed.len()
    )
    .into())
}
