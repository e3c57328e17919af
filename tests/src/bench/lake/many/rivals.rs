//! Appends and loads of few and many clients, beside the catalogs in Java.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{Catalog, FIRST_SNAPSHOTS};
use crate::bench::chart::{self, Panel};
use crate::bench::lake::Options;
use crate::bench::lake::site::{Server, Site};
use crate::bench::warm_up::WarmUp;
use crate::bench::{Operation, System, report};

/// Numbers of clients. Few are the usual case for a catalog.
const CLIENTS: [usize; 3] = [1, 8, 64];
/// Number of tables of each catalog.
const TABLES: usize = 256;
const WARM_UP_CLIENTS: usize = 8;
/// The loads with which a JVM compiles its code. A catalog answers far more loads than appends in
/// the same time.
const WARM_UP: [WarmUp; 2] = [
    WarmUp { operation: Operation::Put, clients: WARM_UP_CLIENTS, window: Duration::from_secs(5) },
    WarmUp { operation: Operation::Get, clients: WARM_UP_CLIENTS, window: Duration::from_secs(3) },
];

/// Measures all catalogs of a site, and prints and returns the results.
pub async fn run(site: &Site, options: &Options) -> Result<Vec<Panel>> {
    let (options, mut catalogs) = (&Options { tables: TABLES, ..options.clone() }, Vec::new());
    for &server in site.servers() {
        let client = |number| site.client(server, number);
        // Nessie shows only the newest snapshot of a table, and refuses to remove one.
        let kept = if server == Server::Nessie { usize::MAX } else { FIRST_SNAPSHOTS };
        // The warm-up has tables of its own. Otherwise a long warm-up would leave its catalog with
        // longer manifest lists and metadata logs than the other catalogs have.
        eprintln!("{}: warming up", server.name());
        let mut spare = Catalog { name: "spare", site, server, workers: Vec::new() };
        let few = Options { clients: WARM_UP_CLIENTS, ..options.clone() };
        spare.fill(client, &few, (1, kept)).await?;
        for warm_up in WARM_UP {
            warm_up.run(&spare).await?;
        }
        let mut catalog = Catalog { name: server.name(), site, server, workers: Vec::new() };
        catalog.fill(client, options, (1, kept)).await?;
        catalogs.push(catalog);
    }
    let side = |is_ours| {
        let has_side =
            |it: &&Catalog<'_>| matches!(it.server, Server::Quorate | Server::Single) == is_ours;
        catalogs.iter().filter(has_side).map(|it| it as &dyn System).collect::<Vec<_>>()
    };
    println!("{}\n{}", site.name(), report::header());
    let mut panels = Vec::new();
    for (name, operation) in [("append", Operation::Put), ("load", Operation::Get)] {
        let mut groups = Vec::new();
        for clients in CLIENTS {
            let load = (operation, clients);
            let figures = options.rounds.compare(name, load, &side(true), &side(false)).await?;
            let label = format!("{clients} client{}", if clients == 1 { "" } else { "s" });
            groups.push((label, figures.iter().map(|it| it.per_second.median).collect()));
        }
        panels.push(Panel { title: format!("{name}s per second, {}", site.name()), groups });
    }
    Ok(panels)
}

/// Writes the results of all sites as a chart.
pub fn draw(file: &Path, panels: &[Panel]) -> Result<()> {
    let title = "Requests per second of Quorate, Iceberg's REST fixture and Nessie";
    let systems = ["three frontends", "one frontend", "Iceberg's fixture", "Nessie"];
    let written = std::fs::write(file, chart::svg(title, &systems, panels));
    written.with_context(|| format!("cannot write {}", file.display()))
}
