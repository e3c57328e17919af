//! `quorate lake register`: adds a table whose metadata file exists.

use clap::Args;

use super::catalog::{Purpose, Source};
use super::rest::{Kind, Object, Registration};
use crate::{Exit, lasting, table};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// Namespace of the table; nested ones are separated by dots
    namespace: String,
    /// Name of the table
    name: String,
    /// URL of the metadata file, which must be in the location of the catalog
    file: String,
    /// Register a view
    #[arg(long)]
    view: bool,
    /// Replace the metadata of an existing table; this discards later commits
    #[arg(long)]
    replace: bool,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, namespace, name, file, view, replace } = arguments;
    let namespace = namespace.split('.').map(str::to_owned).collect();
    let kind = if view { Kind::View } else { Kind::Table };
    let object = Object { kind, namespace, name };
    let rest = source.connect(Purpose::Change).await?.rest().await?;
    let how = if replace { Registration::Replacing } else { Registration::New };
    for name in rest.register(&object, &file, how).await? {
        table::print_error(&format!("left out the property {name:?}, which steers clients"));
    }
    table::print(&format!("registered {object}"))?;
    if replace {
        lasting::tell(&format!("{object} no longer has any commit that this file lacks"));
    }
    Ok(())
}
