//! `quorate lake import`: takes tables over from another catalog.
//!
//! No file is copied or changed: this catalog gets the documents to which the other one points. The
//! command can be interrupted and repeated. Scripts read the standard output, which has only the
//! tables that stay behind, and the counts.

mod file;
mod glue;
mod old;
mod shares;
mod sqlite;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use old::{Content, Old};
use quorate::documents::DOCUMENT_BYTES_MAX;
use quorate::outside::is_loopback;
use quorate_lake::import::{Decision, Offer, Target, decide};
use quorate_lake::{Catalog as _, Place};
use reqwest::{StatusCode, Url};

use super::catalog::{Catalog, Purpose, Source};
use super::rest::{Kind, Loaded, Namespace, Object, Refused, Registration, Rest, is};
use crate::client::tls;
use crate::login::Access;
use crate::{Exit, table};

/// Number of tables that are taken over at once.
const PARALLEL: usize = 8;
/// The beginnings of the properties that say what may be changed or deleted in a database. The
/// users of the old catalog have set them, and the import has the rights of an administrator.
const GUARDS: [&str; 7] =
    ["rule.", "maintenance", "history.", "commit.", "gc.", "encryption.", "write.metadata.delete-"];

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// The old catalog: the URL of an Iceberg REST catalog, thrift://HOST:PORT of a Hive Metastore,
    /// glue://REGION, a SQLite file, an export of iceberg_tables, or a file with lines
    /// NAMESPACE,NAME,METADATA_FILE
    #[arg(long, value_name = "URL|FILE")]
    from: String,
    /// File with the CA of the old catalog, if this machine does not trust it
    #[arg(long, value_name = "FILE")]
    from_ca_file: Option<std::path::PathBuf>,
    /// Name of the warehouse or catalog there, if there are several; for Glue, its id
    #[arg(long, default_value = "")]
    warehouse: String,
    /// Take only this database of the old catalog; can be repeated
    #[arg(long, value_name = "NAME")]
    database: Vec<String>,
    /// A further catalog here, which takes the tables in its location; can be repeated
    #[arg(long, value_name = "CATALOG")]
    also: Vec<String>,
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
    /// Take the tables over; without this option, the command is a dry run
    #[arg(long)]
    yes: bool,
}

/// The result for one table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    /// This document was registered.
    Taken(Place),
    /// It was taken over before.
    Known,
    /// It was left out for this reason.
    Skipped(String),
}

/// The work for one catalog of this cluster.
struct Plan {
    catalog: String,
    rest: Rest,
    share: Content,
    decisions: BTreeMap<Object, Decision>,
}

/// Checks that a secret for the old catalog would not cross the network in clear text.
fn check_encrypted(from: &str) -> anyhow::Result<()> {
    ensure!(
        !Url::parse(from).is_ok_and(|url| url.scheme() == "http" && !is_loopback(&url)),
        "without TLS, the token or credential for the old catalog could be read on the way: begin \
         --from with https://, or reach that catalog at localhost, such as through an SSH tunnel"
    );
    Ok(())
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments {
        source,
        from,
        from_ca_file,
        warehouse,
        database,
        also,
        token,
        credential,
        scope,
        yes,
    } = arguments;
    if token.is_some() || credential.is_some() {
        check_encrypted(&from).map_err(Exit::usage)?;
    }

    let mut catalogs = vec![source.connect(Purpose::Change).await?];
    for name in &also {
        catalogs.push(catalogs[0].other(name).await?);
    }
    let tls = from_ca_file.map(|file| tls::config(Some(&file), None)).transpose()?;
    let access = Access { token, credential, scope, tls };
    let old = Old::open(&from, warehouse, &access, &catalogs[0].stores).await?;
    let bar = table::progress_bar("{spinner} {human_pos} tables and views found");
    let content = old.read(&database, &bar).await?;
    bar.finish_and_clear();
    let (namespaces, objects) = (content.namespaces.len(), content.objects.len());
    table::print_error(&format!(
        "the old catalog has {namespaces} namespaces with {objects} tables and views"
    ));
    for (name, kind) in &content.others {
        table::print(&format!("left out {name}: no Iceberg table ({kind})"))?;
    }
    let warehouses: Vec<_> = catalogs.iter().map(|catalog| catalog.warehouse.clone()).collect();
    shares::advise(&content, &warehouses, &catalogs[0]).await?;
    let (mut plans, cluster) = (Vec::new(), catalogs[0].statements());
    for (mut catalog, share) in catalogs.into_iter().zip(shares::divide(&content, &warehouses)) {
        let rest = catalog.rest().await?;
        let decisions = plan(&rest, &mut catalog, &share).await?;
        plans.push(Plan { catalog: catalog.name, rest, share, decisions });
    }
    if !yes {
        foretell(&plans)?;
        table::print_error(
            "first stop everything that writes to these tables through the old catalog, and then use \
             only this one: later commits to the old catalog would be lost here, and each catalog \
             could delete files that only the other one needs. Keep maintenance off until then",
        );
        return Err(anyhow!("nothing was done; repeat it with --yes").into());
    }
    let bar = table::progress_bar("{bar:40} {pos}/{len} tables and views {eta}");
    bar.set_length(objects as u64);
    let outcomes = stream::iter(&plans).then(|plan| import(plan, &bar));
    let outcomes = outcomes.try_collect::<Vec<_>>().await;
    bar.finish_and_clear();
    let outcomes = outcomes.context("interrupted; repeat the command to take over the rest")?;
    for Plan { catalog, share, .. } in &plans {
        upkeep::warn(&cluster, catalog, share).await;
    }
    let skipped = tell(&plans, &outcomes)?;
    if matches!(old, Old::List(_)) {
        table::print_error(
            "a list does not show later commits of the old catalog: write it anew, and repeat the \
             command",
        );
    } else {
        let after = old.read(&database, &ProgressBar::hidden()).await;
        let after =
            after.context("cannot tell if the old catalog has changed; repeat the command")?;
        check_unchanged(&content, &after)?;
    }
    match skipped {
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
fn foretell(plans: &[Plan]) -> std::io::Result<()> {
    let (mut new, mut known, mut left, mut unread) = (0, 0, 0, Vec::new());
    let all = plans.iter().flat_map(|plan| plan.decisions.iter().map(|it| (&plan.catalog, it)));
    for (catalog, (object, decision)) in all {
        match decision {
            Decision::Take(document) | Decision::Try(document, _) => {
                new += 1;
                table::print_error(&format!("new: {catalog}.{object} from {document}"));
                if let Decision::Try(_, reason) = decision {
                    unread.push(reason);
                }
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
async fn import(plan: &Plan, progress: &ProgressBar) -> anyhow::Result<BTreeMap<Object, Outcome>> {
    let Plan { rest: new, share, decisions, .. } = plan;
    for namespace in share.namespaces.keys() {
        let created = create(plan, namespace, progress).await;
        created.with_context(|| {
            format!("database {} (--database chooses others)", namespace.join("."))
        })?;
    }
    let taken = decisions.iter().map(|(object, decision)| async move {
        let outcome = match decision {
            Decision::Take(document) | Decision::Try(document, _) => {
                take(new, object, document, progress).await?
            }
            Decision::Known => Outcome::Known,
            Decision::Skip(reason) => Outcome::Skipped(reason.clone()),
        };
        progress.inc(1);
        anyhow::Ok((object.clone(), outcome))
    });
    stream::iter(taken).buffer_unordered(PARALLEL).try_collect().await
}

/// Creates a namespace, or adds the properties that it lacks.
async fn create(plan: &Plan, namespace: &Namespace, progress: &ProgressBar) -> anyhow::Result<()> {
    let (new, mut properties) = (&plan.rest, plan.share.namespaces[namespace].clone());
    let is_guard = |name: &String, _: &mut String| {
        GUARDS.iter().any(|start| name.to_ascii_lowercase().starts_with(start))
    };
    let guards: Vec<_> = properties.extract_if(.., is_guard).map(|(name, _)| name).collect();
    name_left_out(&namespace.join("."), &guards, progress);
    let mut created = new.create(namespace, &properties).await;
    // The old catalog may place new tables in a folder that a namespace cannot have here.
    if let Err(error) = &created
        && is(error, StatusCode::BAD_REQUEST)
        && properties.remove("location").is_some()
    {
        let note = format!("{} gets another location for new tables: {error}", namespace.join("."));
        progress.suspend(|| table::print_error(&note));
        created = new.create(namespace, &properties).await;
    }
    if created? { Ok(()) } else { new.add(namespace, &properties).await }
}

fn name_left_out(owner: &str, properties: &[String], progress: &ProgressBar) {
    if !properties.is_empty() {
        let note = format!(
            "warning: {owner} does not get the properties {properties:?}. Set rules and \
             maintenance here with ALTER, and the settings of a client in that client"
        );
        progress.suspend(|| table::print_error(&note));
    }
}

async fn take(
    new: &Rest,
    object: &Object,
    document: &Place,
    progress: &ProgressBar,
) -> anyhow::Result<Outcome> {
    let error = match new.register(object, document.as_str(), Registration::Import).await {
        Ok(left_out) => {
            name_left_out(&object.to_string(), &left_out, progress);
            return Ok(Outcome::Taken(document.clone()));
        }
        Err(error) => error,
    };
    // An attempt whose answer was lost may have registered it.
    let is_own = |own: Loaded| Place::parse(&own.document).is_ok_and(|own| own == *document);
    if is(&error, StatusCode::CONFLICT) && new.load(object).await.is_ok_and(is_own) {
        return Ok(Outcome::Taken(document.clone()));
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

/// Prints the outcomes of each plan. Returns the number of skipped tables and views.
fn tell(plans: &[Plan], outcomes: &[BTreeMap<Object, Outcome>]) -> std::io::Result<usize> {
    let (mut taken, mut known, mut left) = (0, 0, 0);
    let all =
        plans.iter().zip(outcomes).flat_map(|(plan, own)| own.iter().map(|it| (&plan.catalog, it)));
    for (catalog, (object, outcome)) in all {
        match outcome {
            Outcome::Taken(document) => {
                taken += 1;
                table::print_error(&format!("registered: {catalog}.{object} from {document}"));
            }
            Outcome::Known => known += 1,
            Outcome::Skipped(reason) => {
                left += 1;
                skipped(object, reason)?;
            }
        }
    }
    table::print(&format!("{taken} taken over, {known} taken over before, {left} skipped"))?;
    Ok(left)
}

/// Fails if the old catalog has changed while it was read.
fn check_unchanged(before: &Content, after: &Content) -> Result<(), Exit> {
    let is_changed = |object: &&Object| before.objects.get(*object) != after.objects.get(*object);
    let all = before.objects.keys().chain(after.objects.keys());
    let changed: BTreeSet<_> = all.filter(is_changed).collect();
    if changed.is_empty() {
        return Ok(());
    }
    for object in &changed {
        table::print_error(&format!("{object} has changed in the old catalog"));
    }
    Err(anyhow!(
        "somebody still writes to {} tables through the old catalog. Stop that, and repeat the \
         command, which says what each table needs",
        changed.len()
    )
    .into())
}

#[cfg(test)]
mod tests {
    use super::check_encrypted;

    #[test]
    fn a_secret_goes_to_another_machine_only_over_tls() {
        for (from, is_accepted) in [
            ("http://old-catalog:8181", false),
            ("http://localhost@old-catalog", false),
            ("https://old-catalog:8181", true),
            ("http://localhost:8181", true),
            ("http://[::1]:8181", true),
            ("tables.csv", true),
        ] {
            assert_eq!(check_encrypted(from).is_ok(), is_accepted, "{from}");
        }
    }
}
