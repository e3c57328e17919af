//! `quorate module client`: writes the types with which a client calls a service.

mod openapi;
mod python;
mod service;
#[cfg(test)]
mod tests;
mod typescript;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::{Args, ValueEnum};
use quorate::wasm::{Runtime, RuntimeOptions};
use quorate_wire::api::{Call, NamedType};

use self::service::Service;
use super::project;
use super::template::{TYPESCRIPT_CLIENT, write};
use crate::client::{Connector, Endpoints};
use crate::{Exit, table};

/// The folder of the package for TypeScript, beside the types.
const PACKAGE: &str = "quorate-client";
/// The comment in the first line of the types. A file without it is the user's own.
const MARK: &str = "Written by `quorate module client`.";

#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of the crate or package, or a component file that is built already
    #[arg(default_value = ".", value_name = "DIR")]
    folder: PathBuf,
    /// Take the active module with this name from the cluster instead
    #[arg(long, value_name = "NAME", conflicts_with = "folder")]
    module: Option<String>,
    /// Language of the client; ts also writes the client's package
    #[arg(long)]
    language: Language,
    /// Directory for the files
    #[arg(long, value_name = "DIR", default_value = "client")]
    out: PathBuf,
}

#[derive(Clone, Copy, ValueEnum)]
enum Language {
    #[value(alias = "typescript")]
    Ts,
    Python,
}

pub(super) async fn run(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { folder, module, language, out } = arguments;
    let service = match module {
        Some(name) => openapi::fetch(endpoints, &endpoints.connector().await?, name).await?,
        None => load(&component_of(folder).await?)?,
    };
    let (file, types) = match language {
        Language::Ts => (format!("{}.ts", service.name), typescript::types(&service)),
        Language::Python => (python::file_name(&service), python::types(&service)),
    };

    let file = out.join(file);
    if fs::read(&file).is_ok_and(|old| !is_generated(&old)) {
        let file = file.display();
        let error = anyhow!("this command did not write {file}; move it, or choose another --out");
        return Err(Exit::usage(error));
    }
    write(&file, types.as_bytes())?;
    table::print(&format!("wrote the types of '{}' to {}", service.name, file.display()))?;

    if matches!(language, Language::Ts) {
        let package = out.join(PACKAGE);
        for (name, content) in TYPESCRIPT_CLIENT {
            write(&package.join(name), content)?;
        }
        table::print(&format!("wrote the client to {}", package.display()))?;
    }
    Ok(())
}

/// Returns a command of an active service, and the types that its arguments may name.
pub(super) async fn command_of(
    endpoints: &Endpoints,
    connector: &Connector,
    module: &str,
    name: &str,
) -> Result<(Call, Vec<NamedType>), Exit> {
    let service = openapi::fetch(endpoints, connector, module).await?;
    let Some(command) = service.commands().find(|call| call.name == name).cloned() else {
        let names: Vec<_> = service.commands().map(|call| call.name.as_str()).collect();
        let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        return Err(Exit::usage(anyhow!(
            "'{module}' has no command '{name}' that you may call; you may call {names}\n\
             hint: a command needs the role of its mark, or else the privilege USE MODULE"
        )));
    };
    Ok((command, service.types))
}

/// Returns the component file that an argument names, and builds it if that is a project.
async fn component_of(folder: &Path) -> Result<PathBuf, Exit> {
    if folder.is_file() {
        return Ok(folder.to_owned());
    }
    project::manifest(folder).map_err(|error| {
        Exit::usage(anyhow!("{error:#}\nhint: for a module of a cluster, add --module NAME"))
    })?;
    Ok(project::build(folder).await?.component)
}

fn load(file: &Path) -> Result<Service, Exit> {
    let bytes = super::read(file)?;
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 })?;
    let module = runtime.load(&bytes).with_context(|| format!("cannot load {}", file.display()))?;
    let name = &module.description().name;
    match module.api().filter(|api| !api.calls.is_empty() || !api.topics.is_empty()) {
        Some(api) => Ok(Service::new(name, api)),
        None => Err(Exit::usage(anyhow!(
            "'{name}' declares no calls and no live topics, so it has no types; name a service"
        ))),
    }
}

fn is_generated(content: &[u8]) -> bool {
    String::from_utf8_lossy(content).lines().next().is_some_and(|line| line.contains(MARK))
}
