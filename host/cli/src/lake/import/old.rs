//! Reads the catalogs from which tables are taken over.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::bail;
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;

use super::sqlite;
use crate::lake::rest::{Kind, Loaded, Namespace, Object, Properties, Refused, Rest};
use crate::login::Access;

/// Number of requests at once.
const PARALLEL: usize = 8;

/// A catalog of another program.
pub enum Old {
    Rest(Box<Rest>),
    Sqlite { file: PathBuf, name: String },
}

/// All that is taken over from a catalog.
#[derive(Debug, Default)]
pub struct Content {
    pub namespaces: BTreeMap<Namespace, Properties>,
    /// Tables and views, each with its document, or with the reason why the catalog does not name
    /// it.
    pub objects: BTreeMap<Object, Result<Loaded, String>>,
}

impl Old {
    /// Opens a catalog: the URL of a REST catalog, or a SQLite file. `name` is that of the
    /// warehouse or catalog there; it may be empty if there is only one.
    pub async fn open(from: &str, name: &str, access: &Access) -> anyhow::Result<Self> {
        if from.starts_with("http://") || from.starts_with("https://") {
            return Ok(Self::Rest(Rest::connect(from, name, access).await?.into()));
        }
        let file = from.strip_prefix("sqlite:///").unwrap_or(from);
        if file.contains("://") {
            bail!("'{from}' is neither the URL of a REST catalog nor a SQLite file");
        }
        Ok(Self::Sqlite { file: file.into(), name: name.to_owned() })
    }

    pub async fn read(&self, progress: &ProgressBar) -> anyhow::Result<Content> {
        let mut content = match self {
            Self::Rest(rest) => read(rest, progress).await?,
            Self::Sqlite { file, name } => {
                let (file, name) = (file.clone(), name.clone());
                tokio::task::spawn_blocking(move || sqlite::read(&file, &name)).await??
            }
        };
        let used = content.objects.keys().map(|object| &object.namespace);
        let used: Vec<_> = used.chain(content.namespaces.keys()).cloned().collect();
        for namespace in used {
            for levels in 1..=namespace.len() {
                content.namespaces.entry(namespace[..levels].to_vec()).or_default();
            }
        }
        Ok(content)
    }
}

async fn read(rest: &Rest, progress: &ProgressBar) -> anyhow::Result<Content> {
    let mut content = Content::default();
    for namespace in rest.namespaces().await? {
        let mut objects = Vec::new();
        for kind in [Kind::Table, Kind::View] {
            let names = rest.names(kind, &namespace).await?;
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
            content.objects.insert(object, loaded);
        }
        drop(loads);
        let properties = rest.properties(&namespace).await?;
        content.namespaces.insert(namespace, properties);
    }
    Ok(content)
}
