//! The cost of `quorate module publish --limit 0` after many earlier swaps.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use super::cost::{self, Cost, Meter};
use crate::bench::usage::resident_bytes;
use crate::builds::numbered;
use crate::files::files;
use crate::{Cluster, Frontend, modules};

const SWAPS: usize = 50;
/// The swaps whose figures are printed.
const SHOWN: [usize; 4] = [3, 8, 20, SWAPS];
/// The time after which an idle frontend has given its free memory back.
const RELEASE_TIME: Duration = Duration::from_secs(22);

fn publish(frontend: &Frontend, file: &str) -> Result<Cost> {
    let meter = Meter::start(frontend)?;
    frontend.module(&["publish", "--stamp", "--limit", "0", file]).expect(0, &["activated"]);
    meter.read(1)
}

/// Publishes builds that differ in their stamps, and retires none.
pub async fn run(dir: &Path, catalog: &Path) -> Result<()> {
    cost::print_header();
    for (name, module) in [("kv", modules::KV), ("catalog", &*catalog.to_string_lossy())] {
        let cluster = Cluster::start_in(&dir.join(name), 1, None);
        let frontend = &cluster.frontends[0];
        for number in 1..=SWAPS {
            eprint!("{name}: swap {number} of {SWAPS}\r");
            let cost = publish(frontend, &numbered(module, number, 0, dir))?;
            if SHOWN.contains(&number) {
                cost::print(&format!("{name}: swap {number}"), &[cost]);
                tokio::time::sleep(RELEASE_TIME).await;
                let memory = resident_bytes(frontend.process().context("the frontend has ended")?)?;
                let compiled = files(&frontend.meta_dir().join("modules"), "");
                let disk: u64 =
                    compiled.iter().flat_map(|it| it.metadata()).map(|it| it.len()).sum();
                println!("  at rest: {} MiB of memory, {} MiB compiled", memory >> 20, disk >> 20);
            }
        }
    }
    Ok(())
}
