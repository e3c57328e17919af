//! One commit to a table with a long history, beside one to a short history, and beside the least
//! that any catalog must do with so many bytes.
//!
//! Memory is not measured: an append needs a multiple of the metadata file's size. The first commit
//! to a registered table and a removal of snapshots read the whole file, and need more.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Instant;

use anyhow::Result;
use bytes::Bytes;
use serde_json::json;

use super::site::{Server, Site};
use super::table::Table;
use crate::bench::report::Spread;
use crate::lake::BUCKET;

/// The numbers of snapshots.
const SHORT: usize = 10;
const LONG: usize = 10_000;
/// Number of commits to each table in a round. Each leaves a file of some megabytes.
const COMMITS: usize = 12;

/// Measures all catalogs of a site and prints the results.
pub async fn run(site: &Site, rounds: usize) -> Result<()> {
    println!(
        "{:<7} {:<10} {:>9} {:>11} {:>7} {:>8} {:>9} {:>7}",
        "store", "system", "10: ms", "10,000: ms", "ratio", "MB", "plain ms", "ratio"
    );
    let mut systems = Vec::new();
    for server in site.servers() {
        match System::fill(site, *server).await {
            Ok(system) => systems.push(system),
            Err(error) if *server == Server::Quorate => return Err(error),
            Err(error) => eprintln!("leaving out {}: {error:#}", server.name()),
        }
    }
    for _ in 0..rounds {
        for system in &mut systems {
            system.round(site).await?;
        }
        systems.reverse();
    }
    for System { server, times, bytes, .. } in systems {
        let [short, long, plain] = times.map(|times| Spread::of(times).median);
        println!(
            "{:<7} {:<10} {short:>9.1} {long:>11.1} {:>6.1}x {:>8.1} {plain:>9.1} {:>6.1}x",
            site.name(),
            server.name(),
            long / short,
            bytes as f64 / 1e6,
            long / plain,
        );
    }
    Ok(())
}

struct System {
    server: Server,
    /// The tables, and the number of snapshots that each keeps.
    tables: [(Table, usize); 2],
    /// The milliseconds of each commit to both tables, and of each plain write.
    times: [Vec<f64>; 3],
    /// The size of the last answer.
    bytes: usize,
}

impl System {
    async fn fill(site: &Site, server: Server) -> Result<Self> {
        let (mut client, mut files) = (site.client(server, 0), site.files());
        let mut create = async |snapshots| {
            let (name, connections) = (format!("long_{snapshots}"), (&mut client, &mut files));
            Table::create(connections, &site.rows, (&name, &json!({})), snapshots).await
        };
        let tables = [(create(SHORT).await?, SHORT), (create(LONG).await?, usize::MAX)];
        Ok(Self { server, tables, times: Default::default(), bytes: 0 })
    }

    async fn round(&mut self, site: &Site) -> Result<()> {
        let (mut client, mut files) = (site.client(self.server, 0), site.files());
        let mut answer = Bytes::new();
        for ((table, kept), times) in self.tables.iter_mut().zip(&mut self.times) {
            for _ in 0..COMMITS {
                let commit = table.prepare(&mut files, 1, *kept).await?;
                let began = Instant::now();
                answer = table.send(&mut client, "POST", commit).await?;
                times.push(began.elapsed().as_secs_f64() * 1e3);
            }
        }
        self.bytes = answer.len();
        for _ in 0..COMMITS {
            let (name, began) = (format!("plain-{}", rand::random::<u64>()), Instant::now());
            if site.has_bucket() {
                files.write(&format!("s3://{BUCKET}/{name}"), answer.clone()).await?;
            } else {
                let mut file = std::fs::File::create(site.dir.join(name))?;
                file.write_all(&answer).and_then(|()| file.sync_all())?;
            }
            send_on_loopback(&answer)?;
            self.times[2].push(began.elapsed().as_secs_f64() * 1e3);
        }
        Ok(())
    }
}

fn send_on_loopback(bytes: &[u8]) -> std::io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut sender = TcpStream::connect(listener.local_addr()?)?;
    let (mut receiver, _) = listener.accept()?;
    std::thread::scope(|scope| {
        scope.spawn(move || sender.write_all(bytes));
        receiver.read_exact(&mut vec![0; bytes.len()])
    })
}
