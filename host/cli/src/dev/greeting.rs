//! Prints the addresses of a cluster that is ready.

use std::io;
use std::path::Path;

use quorate::proto::client::Rows;
use serde_json::json;

use super::Member;
use super::lake::{Contents, NAME};
use super::modules::Service;
use crate::client::Connector;
use crate::table::{cell, print, print_table};

/// The columns of `SHOW FRONTENDS` that people get.
const SHOWN: [&str; 7] =
    ["Role", "EditLogPort", "RpcPort", "QueryPort", "HttpPort", "Alive", "AppliedLsn"];

/// The things that a cluster offers to its clients.
pub(super) struct Offer {
    pub contents: Contents,
    pub services: Vec<Service>,
}

pub(super) fn for_programs(dir: &Path, first: &Member, offer: &Offer) -> io::Result<()> {
    let service = offer.services.iter().find(|service| service.is_default);
    let [_, rpc, mysql, ..] = first.ports;
    let addresses = json!({
        // Programs of earlier releases find the port of any module under this name.
        "iceberg": first.rest(),
        "service": service.map(|service| &service.url),
        "console": first.console(),
        "catalog": (offer.contents != Contents::NoLake).then_some(NAME),
        "mysql_port": mysql,
        "rpc_port": rpc,
        "folder": std::path::absolute(dir)?.to_string_lossy(),
    });
    print(&addresses.to_string())
}

pub(super) fn for_people(
    dir: &Path,
    members: &[Member],
    connector: &Connector,
    frontends: &Rows,
    offer: &Offer,
) -> io::Result<()> {
    let contents = offer.contents;
    let rows = frontends.rows.iter().map(|row| {
        let value = |name| cell(frontends, row, name).unwrap_or_default();
        let member = members.iter().find(|one| one.ports[0].to_string() == value("EditLogPort"));
        let rest = member.map(|member| member.ports[4].to_string()).unwrap_or_default();
        [&SHOWN.map(value)[..], &[rest]].concat()
    });
    let rest = if contents == Contents::NoLake { "RestPort" } else { "IcebergPort" };
    print_table([&SHOWN[..], &[rest]].concat(), rows)?;
    print(&format!("\nOpen the console: {}/", members[0].console()))?;
    print("\nConnect to any frontend with mysql or mariadb:\n")?;
    let ask = if connector.has_secret() { " -p" } else { "" };
    for member in members {
        print(&format!("  mariadb -h 127.0.0.1 -P {} -u root{ask}", member.ports[2]))?;
    }
    for Service { name, url, .. } in &offer.services {
        print(&format!("\nThe service {name} takes calls at {url}\n"))?;
        print(&format!("  curl {url}/openapi.json  # describes them"))?;
    }
    if contents != Contents::NoLake {
        engines(&members[0].rest(), connector.has_secret())?;
    }
    if contents == Contents::Sample {
        print(&format!(
            "\nThe sample is in {NAME}.shop. Try in DuckDB: SELECT * FROM {NAME}.shop.orders LIMIT 10;"
        ))?;
    }
    let end = if members[0].is_temporary { " and deletes them" } else { "" };
    print(&format!("\nData and logs are in {}. Ctrl-C stops the cluster{end}.", dir.display()))
}

/// Prints the lines with which PyIceberg and DuckDB use the catalog.
fn engines(url: &str, needs_login: bool) -> io::Result<()> {
    let (note, python, duckdb) = match needs_login {
        false => ("", "", "AUTHORIZATION_TYPE 'none'".to_owned()),
        true => (
            " (replace PASSWORD)",
            ", credential=\"root:PASSWORD\"",
            format!(
                "CLIENT_ID 'root', CLIENT_SECRET 'PASSWORD', \
                 OAUTH2_SERVER_URI '{url}/v1/oauth/tokens'"
            ),
        ),
    };
    print(&format!("\nUse Iceberg tables in PyIceberg, and in DuckDB{note}:\n"))?;
    print(&format!(
        "  from pyiceberg.catalog import load_catalog; {NAME} = load_catalog(\"{NAME}\", \
         uri=\"{url}\", warehouse=\"{NAME}\"{python})"
    ))?;
    print(&format!(
        "  INSTALL iceberg; LOAD iceberg; ATTACH '{NAME}' (TYPE iceberg, ENDPOINT '{url}', \
         {duckdb}, REMOVE_FILES_ON_DELETE false);"
    ))
}
