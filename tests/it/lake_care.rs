//! `quorate lake`: takes tables over from another catalog, and cleans and checks their warehouse.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_tests::lake::{self, CATALOG, Python};
use quorate_tests::{Cluster, Ended, run_program};

/// Creates tables in the SQLite catalog of PyIceberg, one of them in another folder.
const OLD: &str = "
import sys
from clients import *
folder = sys.argv[1]
def old(warehouse):
    return load_catalog('old', type='sql', uri=f'sqlite:///{folder}/old.db',
                        warehouse=f'file://{folder}/{warehouse}')
old('lake').create_namespace('shop', {'owner': 'ann'})
for name in ['orders', 'customers']:
    old('lake').create_table(f'shop.{name}', COLUMNS).append(rows(1, 2))
old('elsewhere').create_table('shop.far', COLUMNS)";

/// Changes the tables, so that files remain that nobody needs.
const WORK: &str = "
from clients import *
lake = pyiceberg(0)
orders = lake.load_table('shop.orders')
orders.append(rows(3))
orders.overwrite(rows(4, 5))
old = [snapshot.snapshot_id for snapshot in orders.metadata.snapshots][:-1]
orders.maintenance.expire_snapshots().by_ids(old).commit()
lake.drop_table('shop.customers')";

const READ: &str = "
from clients import *
for name in ['orders', 'customers']:
    found = pyiceberg(0).load_table(f'shop.{name}').scan().to_arrow()
    print(sorted(found['id'].to_pylist()))";

/// Returns all files below a folder whose names end like this.
fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a test may read folders");
    let paths = entries.map(|entry| entry.expect("a test may read folders").path());
    let files = paths.flat_map(|path| match path.is_dir() {
        true => files(&path, ending),
        false => vec![path],
    });
    files.filter(|path| path.to_string_lossy().ends_with(ending)).collect()
}

#[test]
fn tables_of_another_catalog_are_taken_over_cleaned_and_checked() {
    let dir = crate::folder();
    let warehouse = dir.path().join("lake");
    let cluster = Cluster::start(1);
    lake::create(&cluster, &warehouse);
    let python = Python::of(&cluster);
    let folder = dir.path().display().to_string();
    python.run("-c", &[OLD, &folder]);
    let endpoint = cluster.frontends[0].rpc();
    let quorate = |verb: &str, more: &[&str]| -> Ended {
        run_program([&["lake", verb, CATALOG, "--endpoints", &endpoint], more].concat())
    };

    let database = format!("{folder}/old.db");
    let from = ["--from", &database];
    quorate("import", &from).expect(1, &["stop everything", "repeat it with --yes"]);
    let yes = [&from[..], &["--yes"]].concat();
    let skipped = "shop.far: its metadata is at";
    quorate("import", &yes).expect(1, &["2 taken over, 0 taken over before, 1 skipped", skipped]);
    quorate("import", &yes).expect(1, &["0 taken over, 2 taken over before, 1 skipped"]);
    assert_eq!(python.run("-c", &[READ]), "[1, 2]\n[1, 2]\n");

    python.run("-c", &[WORK]);
    quorate("check", &[]).expect(0, &[]);
    quorate("clean", &[]).expect(0, &["these 0 files"]);
    let week_ago = SystemTime::now() - Duration::from_secs(7 * 24 * 60 * 60);
    let all = files(&warehouse, "");
    for file in &all {
        let file = File::options().append(true).open(file).expect("the file exists");
        file.set_modified(week_ago).expect("a test may change times");
    }
    let listed = quorate("clean", &[]).expect(0, &["repeat the command with --delete"]);
    assert!(listed.lines().count() > 5 && files(&warehouse, "") == all, "{listed}");
    quorate("clean", &["--delete", "--older-than", "1h"]).expect(2, &["24h"]);
    assert_eq!(quorate("clean", &["--delete"]).expect(0, &["were deleted"]), listed);
    assert_eq!(files(&warehouse, "").len() + listed.lines().count(), all.len());
    quorate("clean", &[]).expect(0, &["these 0 files"]);

    cluster.frontends[0].mariadb().ok("RECOVER TABLE lake.shop.customers");
    assert_eq!(python.run("-c", &[READ]), "[4, 5]\n[1, 2]\n");
    quorate("check", &[]).expect(0, &[]);
    for file in files(&warehouse, ".parquet") {
        fs::remove_file(file).expect("a test may delete files");
    }
    let missing = quorate("check", &[]).expect(65, &["MISSING: a table needs these files"]);
    assert_eq!(missing.matches("MISSING").count(), 2, "{missing}");
}
