//! Reads the catalogs from which tables are taken over.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use quorate::documents::Stores;
use quorate_lake::import::listing::{Entry, Listing};
use quorate_lake::import::{glue, hive};
use tokio::task::spawn_blocking;

use super::glue::Glue;
use super::{file, sqlite};
use crate::lake::rest::{Kind, Loaded, Namespace, Object, Properties, Refused, Rest};
use crate::login::Access;
use crate::table;

/// Number of requests at once.
const PARALLEL: usize = 8;

/// A catalog of another program.
pub enum Old {
    Rest(Box<Rest>),
    Sqlite {
        file: PathBuf,
        name: String,
    },
    Hive {
        uris: String,
        name: String,
    },
    Glue {
        glue: Glue,
        name: String,
    },
    /// A list, which is read only once because it may come from a pipe.
    List(Listing),
}

/// All that is taken over from a catalog.
#[derive(Debug, Default)]
pub struct Content {
    pub namespaces: BTreeMap<Namespace, Properties>,
    /// Tables and views, each with its document, or with the reason why the catalog does not name
    /// it.
    pub objects: BTreeMap<Object, Result<Loaded, String>>,
    /// The full names and the types of the entries that are no Iceberg tables.
    pub others: Vec<(String, String)>,
}

impl From<Listing> for Content {
    /// Leaves out the databases without Iceberg tables.
    fn from(mut listing: Listing) -> Self {
        let mut content = Self::default();
        for ((database, name), entry) in listing.entries {
            let namespace = levels(&database);
            let (kind, loaded) = match entry {
                Entry::Table(document) => (Kind::Table, Ok(Loaded { document })),
                Entry::View(document) => (Kind::View, Ok(Loaded { document })),
                Entry::Unusable(reason) => (Kind::Table, Err(reason)),
                Entry::Other(kind) => {
                    content.others.push((format!("{database}.{name}"), kind));
                    continue;
                }
            };
            if let Some(properties) = listing.databases.remove(&database) {
                content.namespaces.insert(namespace.clone(), properties);
            }
            content.objects.insert(Object { kind, namespace, name }, loaded);
        }
        content
    }
}

impl Old {
    /// Opens the catalog that `--from` names. `name` is that of the warehouse or catalog there; it
    /// may be empty if there is only one.
    pub async fn open(
        from: &str,
        name: String,
        access: &Access,
        stores: &Stores,
    ) -> anyhow::Result<Self> {
        if from.starts_with("http://") || from.starts_with("https://") {
            return Ok(Self::Rest(Rest::connect(from, &name, access).await?.into()));
        }
        if access.token.is_some() || access.credential.is_some() {
            table::print_error("warning: --token and --credential are only for a REST catalog");
        }
        if from.starts_with("thrift://") {
            ensure!(access.tls.is_none(), "for a metastore with TLS, import a list of its tables");
            return Ok(Self::Hive { uris: from.to_owned(), name });
        }
        if let Some(region) = from.strip_prefix("glue://") {
            let glue = Glue::new(region.trim_end_matches('/'), stores.clone(), access)?;
            return Ok(Self::Glue { glue, name });
        }
        let prefixes = ["sqlite:///", "jdbc:sqlite:", "file://"];
        let file = prefixes.iter().find_map(|prefix| from.strip_prefix(prefix)).unwrap_or(from);
        if file.contains("://") || file.starts_with("jdbc:") {
            // The URL of a database may have a password.
            bail!(
                "--from takes http://, https://, thrift://, glue:// or a file. For a JDBC catalog, \
                 save the result of SELECT * FROM iceberg_tables with psql or mysql, and name that file"
            );
        }
        let file = PathBuf::from(file);
        spawn_blocking(move || {
            let Some(listing) = file::read_list(&file, &name)? else {
                return Ok(Self::Sqlite { file, name });
            };
            for number in &listing.ignored_lines {
                table::print_error(&format!("line {number} names no table and is ignored"));
            }
            Ok(Self::List(listing))
        })
        .await?
    }

    /// Reads these databases with the namespaces in them, or all if none is named.
    pub async fn read(&self, wanted: &[String], progress: &ProgressBar) -> anyhow::Result<Content> {
        let mut content = match self {
            Self::Rest(rest) => read(rest, wanted, progress).await?,
            Self::Sqlite { file, name } => {
                let (file, name) = (file.clone(), name.clone());
                spawn_blocking(move || sqlite::read(&file, &name)).await??
            }
            Self::Hive { uris, name } => {
                let (uris, name, wanted) = (uris.clone(), name.clone(), wanted.to_vec());
                spawn_blocking(move || hive::read(&uris, &name, &wanted)).await??.into()
            }
            Self::Glue { glue, name } => {
                glue::read(glue, name, wanted).await.context("cannot read AWS Glue")?.into()
            }
            Self::List(listing) => listing.clone().into(),
        };
        content.objects.retain(|object, _| is_wanted(&object.namespace, wanted));
        content.namespaces.retain(|namespace, _| is_wanted(namespace, wanted));
        let used = content.objects.keys().map(|object| &object.namespace);
        let used: Vec<_> = used.chain(content.namespaces.keys()).cloned().collect();
        for namespace in used.iter().flat_map(|namespace| lineage(namespace)) {
            content.namespaces.entry(namespace.to_vec()).or_default();
        }
        for name in wanted {
            let is_found =
                content.namespaces.keys().any(|it| is_wanted(it, std::slice::from_ref(name)));
            ensure!(
                is_found,
                "the old catalog has no Iceberg tables in '{name}'; check --database"
            );
        }
        Ok(content)
    }
}

/// Splits a namespace of a catalog that does not support dots in names.
pub fn levels(namespace: &str) -> Namespace {
    namespace.split('.').map(str::to_owned).collect()
}

/// Returns the namespaces around one, the outermost first, and then the namespace itself.
pub fn lineage(namespace: &[String]) -> impl Iterator<Item = &[String]> {
    (1..=namespace.len()).map(|levels| &namespace[..levels])
}

fn is_wanted(namespace: &[String], wanted: &[String]) -> bool {
    let is_named =
        |it: &[String]| wanted.iter().any(|name| name.eq_ignore_ascii_case(&it.join(".")));
    wanted.is_empty() || lineage(namespace).any(is_named)
}

async fn read(rest: &Rest, wanted: &[String], progress: &ProgressBar) -> anyhow::Result<Content> {
    let (mut content, mut namespaces) = (Content::default(), rest.namespaces().await?);
    namespaces.retain(|namespace| is_wanted(namespace, wanted));
    for namespace in namespaces {
        let mut objects = Vec::new();
        for kind in [Kind::Table, Kind::View] {
            let names = rest.names(kind, &namespace).await?;
            let levels: usize = namespace.iter().map(|it| size_of_val(it) + it.len()).sum();
            rest.keep(levels.saturating_mul(names.len()))?;
            let object = |name| Object { kind, namespace: namespace.clone(), name };
            objects.extend(names.into_iter().map(object));
        }
        let loads = objects.into_iter().map(|object| async {
            let loaded = match rest.load(&object).await {
                Ok(loaded) => Ok(loaded),
                // The others can still be taken over.
                Err(error) if error.is::<Refused>() => Err(error.to_string()),
                Err(error) => return Err(error),
            };
            progress.inc(1);
            Ok((object, loaded))
        });
        let mut loads = stream::iter(loads).buffer_unordered(PARALLEL);
        while let Some((object, loaded)) = loads.try_next().await? {
            rest.keep(loaded.as_ref().map_or_else(String::len, |it| it.document.len()))?;
            content.objects.insert(object, loaded);
        }
        drop(loads);
        let properties = rest.properties(&namespace).await?;
        content.namespaces.insert(namespace, properties);
    }
    Ok(content)
}
