//! Draws the rates of transfers beside those of etcd's puts.

use super::{Placement, Protocol};
use crate::bench::chart::{self, Panel};
use crate::bench::report::Figures;

/// The bars of a protocol: one for each placement of the bank, and one for etcd.
const LEGEND: [&str; 3] = ["alone", "beside the catalog", "etcd's puts"];
/// Number of placements that each protocol is measured in.
const PLACEMENTS: usize = 2;
/// Number of protocols that fit into a panel.
const PANEL_PROTOCOLS_MAX: usize = 3;

/// Returns the panels for one number of clients. `figures` has both placements of each protocol,
/// and then the other systems.
pub fn panels(clients: usize, protocols: &[Protocol], figures: &[Figures]) -> Vec<Panel> {
    let (ours, theirs) = figures.split_at(protocols.len() * PLACEMENTS);
    let mut groups = Vec::new();
    for (protocol, placements) in protocols.iter().zip(ours.chunks(PLACEMENTS)) {
        let rates = placements.iter().chain(theirs).map(|figures| figures.per_second.median);
        let name = protocol.name(Placement::Alone);
        let label = match protocol.clients(clients) {
            fewer if fewer < clients => format!("{name}, {}", count_clients(fewer)),
            _ => name.to_owned(),
        };
        groups.push((label, rates.collect::<Vec<f64>>()));
    }
    let title = format!("transfers per second, {}", count_clients(clients));
    let parts = groups.chunks(PANEL_PROTOCOLS_MAX);
    parts.map(|groups| Panel { title: title.clone(), groups: groups.to_vec() }).collect()
}

/// Returns the chart in SVG.
pub fn svg(panels: &[Panel]) -> String {
    chart::svg("Transfers per second of a service in Quorate, and puts of etcd", &LEGEND, panels)
}

fn count_clients(count: usize) -> String {
    format!("{count} client{}", if count == 1 { "" } else { "s" })
}
