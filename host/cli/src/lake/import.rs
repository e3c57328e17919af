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
use quorate::documents::DOCUMENT_BYTES_MAX;
use quorate_lake::import::{Decision, Offer, Target, decide};
use quorate_lake::{Catalog as _, Place};
use reqwest::StatusCode;

use super::catalog::{Catalog, Source};
use super::rest::{Kind, Loaded, Object, Refused, Rest, is};
use crate::client::tls;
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
    /// File with the CA of the old catalog, if this machine does not trust it
    #[arg(long, value_name = "FILE")]
    from_ca_file: Option<std::path::PathBuf>,
    /// Name of the warehouse or catalog there, if there are several
    #[arg(long, default_value = "")]
    warehouse: String,
    /// Bearer token for the old catalog
    #[arg(long, env = "QUORATE_IMPORT_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// Client id and secret for the old catalog, as ID:SECRET, or only the secret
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
    let Arguments { source, from, from_ca_file, warehouse, token, credential, scope, yes } =
        arguments;
    let mut catalog = source.connect().await?;
    let new = catalog.rest().await?;
    let tls = from_ca_file.map(|file| tls::config(Some(&file), None)).transpose()?;
    let access = Access { token, credential, scope, tls };
    let old = Old::open(&from, &warehouse, &access).await?;
    let bar = table::progress_bar("{spinner} {human_pos} tables and views found");
    let content = old.read(&bar).await?;
    bar.finish_and_clear();
    let (namespaces, objects) = (content.namespaces.len(), content.objects.len());
    table::print_error(&format!(
        "the old catalog has {namespaces} namespaces with {objects} tables and views"
    ));
    let decisions = plan(&new, &mut catalog, &content).await?;
    if !yes {
        foretell(&decisions)?;
        table::print_error(
            "first stop everything that writes to these tables through the old catalog, and then use \
             only this one: later commits to the old catalog would be lost here, and each catalog \
             could delete files that only the other one needs",
        );
        return Err(anyhow!("nothing was done; repeat it with --yes").into());
    }
    let bar = table::progress_bar("{bar:40} {pos}/{len} tables and views {eta}");
    bar.set_length(objects as u64);
    let outcomes = import(&new, &content, &decisions, &bar).await;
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

/// Decides about each table and view. Changes nothing.
async fn plan(
    new: &Rest,
    catalog: &mut Catalog,
    content: &Content,
) -> anyhow::Result<BTreeMap<Object, Decision>> {
    let offers = content.objects.iter().map(|(object, loaded)| async move {
        anyhow::Ok((object.clone(), offer(new, object, loaded).await?))
    });
    let mut found = stream::iter(offers).buffered(PARALLEL);
    let (mut decisions, mut objects, mut offers) = (BTreeMap::new(), Vec::new(), Vec::new());
    while let Some((object, offer)) = found.try_next().await? {
        match offer {
            Ok(offer) => {
                objects.push(object);
                offers.push(offer);
            }
            Err(reason) => drop(decisions.insert(object, Decision::Skip(reason))),
        }
    }
    let (inventory, warehouse) = (&catalog.look().await?, &catalog.warehouse);
    let target = Target { inventory, warehouse, document_bytes_max: DOCUMENT_BYTES_MAX };
    decisions.extend(objects.into_iter().zip(decide(&catalog.files, target, &offers).await));
    Ok(decisions)
}

/// Looks an object up in this catalog. The inner error is a reason to skip it.
async fn offer(
    new: &Rest,
    object: &Object,
    loaded: &Result<Loaded, String>,
) -> anyhow::Result<Result<Offer, String>> {
    let document = match loaded {
        Ok(loaded) => loaded.document.clone(),
        Err(reason) => return Ok(Err(reason.clone())),
    };
    let mut namesake = None;
    for kind in [Kind::Table, Kind::View] {
        match new.load(&Object { kind, ..object.clone() }).await {
            Ok(own) => namesake = Some(Place::parse(&own.document)?),
            Err(error) if is(&error, StatusCode::NOT_FOUND) => {}
            Err(error) => return refusal(error).map(Err),
        }
    }
    Ok(Ok(Offer { name: object.to_string(), document, namesake }))
}

/// Prints the result of a trial run.
fn foretell(decisions: &BTreeMap<Object, Decision>) -> std::io::Result<()> {
    let (mut new, mut known, mut left, mut unread) = (0, 0, 0, Vec::new());
    for (object, decision) in decisions {
        match decision {
            Decision::Take(_) => new += 1,
            Decision::Try(_, reason) => {
                new += 1;
                unread.push(reason);
            }
            Decision::Known => known += 1,
            Decision::Skip(reason) => {
                left += 1;
                skipped(object, reason)?;
            }
        }
    }
    if let Some(reason) = unread.first() {
        table::print_error(&format!(
            "the metadata of {} tables cannot be read on this machine, so the catalog may skip \
             some of them: {reason}",
            unread.len()
        ));
    }
    table::print(&format!("{new} to take over, {known} taken over before, {left} skipped"))
}

/// Creates the namespaces, and registers the tables and views.
///
/// # Errors
/// If this catalog cannot be reached or does not work. Then some may be taken over.
async fn import(
    new: &Rest,
    content: &Content,
    decisions: &BTreeMap<Object, Decision>,
    progress: &ProgressBar,
) -> anyhow::Result<BTreeMap<Object, Outcome>> {
    for (namespace, properties) in &content.namespaces {
        let mut properties = properties.clone();
        let mut created = new.create(namespace, &properties).await;
        // The old catalog may place new tables in a folder that a namespace cannot have here.
        if let Err(error) = &created
            && is(error, StatusCode::BAD_REQUEST)
            && properties.remove("location").is_some()
        {
            let note =
                format!("{} gets another location for new tables: {error}", namespace.join("."));
            progress.suspend(|| table::print_error(&note));
            created = new.create(namespace, &properties).await;
        }
        if !created? {
            new.add(namespace, &properties).await?;
        }
    }
    let taken = decisions.iter().map(|(object, decision)| async move {
        let outcome = match decision {
            Decision::Take(document) | Decision::Try(document, _) => {
                take(new, object, document).await?
            }
            Decision::Known => Outcome::Known,
            Decision::Skip(reason) => Outcome::Skipped(reason.clone()),
        };
        progress.inc(1);
        anyhow::Ok((object.clone(), outcome))
    });
    stream::iter(taken).buffer_unordered(PARALLEL).try_collect().await
}

async fn take(new: &Rest, object: &Object, document: &Place) -> anyhow::Result<Outcome> {
    let Err(error) = new.register(object, document.as_str(), false).await else {
        return Ok(Outcome::Taken);
    };
    // An attempt whose answer was lost may have registered it.
    let is_own = |own: Loaded| Place::parse(&own.document).is_ok_and(|own| own == *document);
    if is(&error, StatusCode::CONFLICT) && new.load(object).await.is_ok_and(is_own) {
        return Ok(Outcome::Taken);
    }
    refusal(error).map(Outcome::Skipped)
}

/// Returns the reason why the catalog has refused an object. Other errors concern all objects.
fn refusal(error: anyhow::Error) -> anyhow::Result<String> {
    match error.downcast_ref::<Refused>() {
        Some(refused) if refused.status.is_client_error() => Ok(refused.message.clone()),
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
