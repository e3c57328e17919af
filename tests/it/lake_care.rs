//! `quorate lake`: takes tables over from another catalog, and cleans and checks their warehouse.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use quorate::faults::{CLOCK_OFFSET_FILE, CLOCK_OFFSET_US};
use quorate_tests::lake::{self, CATALOG, Python, S3};
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, run_program};
use tempfile::TempDir;

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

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

/// Runs the program as if all clocks were a week ahead, so that all files are old.
fn run_next_week(arguments: Vec<&str>) -> Ended {
    let mut command = Command::new(binary());
    Ended::of(command.env(CLOCK_OFFSET_US, WEEK.as_micros().to_string()).args(arguments))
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

    // The import needs only the privileges that its guide names.
    let created = cluster.frontends[0]
        .mariadb()
        .ok("CREATE USER importer; GRANT MAINTAIN ON SYSTEM TO USER importer; \
         GRANT WRITER ON CATALOG lake TO USER importer; CREATE TOKEN FOR importer");
    let database = format!("{folder}/old.db");
    let import = |more: &[&str]| {
        let mut command = Command::new(binary());
        command.args(["lake", "import", CATALOG, "--endpoints", &endpoint, "--from", &database]);
        Ended::of(command.args(more).env("QUORATE_TOKEN", created.column("Token")[0]))
    };
    import(&[]).expect(
        1,
        &[
            "2 to take over, 0 taken over before, 1 skipped",
            "stop everything",
            "repeat it with --yes",
        ],
    );
    let skipped = "shop.far: its metadata is at";
    import(&["--yes"]).expect(1, &["2 taken over, 0 taken over before, 1 skipped", skipped]);
    import(&["--yes"]).expect(1, &["0 taken over, 2 taken over before, 1 skipped"]);
    assert_eq!(python.run("-c", &[READ]), "[1, 2]\n[1, 2]\n");

    python.run("-c", &[WORK]);
    quorate("check", &[]).expect(0, &[]);
    quorate("clean", &[]).expect(0, &["these 0 files"]);
    let all = files(&warehouse, "");
    // Only the clock of the command is ahead, so no file is old.
    let (offset, mut ahead) = (dir.path().join("offset"), Command::new(binary()));
    fs::write(&offset, WEEK.as_micros().to_string()).expect("a test may write files");
    ahead.env(CLOCK_OFFSET_FILE, offset).args(["lake", "clean", CATALOG, "--delete"]);
    Ended::of(ahead.args(["--endpoints", &endpoint]))
        .expect(0, &["clock is ahead", "0 files with 0 B"]);
    assert_eq!(files(&warehouse, "").len(), all.len());
    let quorate = |verb: &str, more: &[&str]| -> Ended {
        run_next_week([&["lake", verb, CATALOG, "--endpoints", &endpoint], more].concat())
    };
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

/// The beginning of the scripts of a [`Site`].
const PRELUDE: &str = "
import json, sys
from pathlib import Path
from clients import *
folder = sys.argv[1]
lake = pyiceberg(0)
lake.create_namespace_if_not_exists('shop')
def create(name, catalog=lake, **options):
    table = catalog.create_table(f'shop.{name}', COLUMNS, **options)
    table.append(rows(1, 2))
    return table
def ids(name, catalog=lake):
    print(sorted(catalog.load_table(f'shop.{name}').scan().to_arrow()['id'].to_pylist()))
def path(url):
    return Path(url.removeprefix('file://'))
def put(url):
    path(url).parent.mkdir(parents=True, exist_ok=True)
    path(url).write_text('x')
def old(warehouse=f'file://{folder}/lake'):
    catalog = load_catalog('old', type='sql', uri=f'sqlite:///{folder}/old.db', warehouse=warehouse)
    catalog.create_namespace_if_not_exists('shop')
    return catalog
";

/// A cluster with the catalog `lake` in a folder.
struct Site {
    cluster: Cluster,
    python: Python,
    dir: TempDir,
}

impl Site {
    fn new() -> Self {
        let (dir, cluster) = (crate::folder(), Cluster::start(1));
        lake::create(&cluster, &dir.path().join("lake"));
        Self { python: Python::of(&cluster), cluster, dir }
    }

    fn sql(&self, statement: &str) {
        self.cluster.frontends[0].mariadb().ok(statement);
    }

    fn python(&self, script: &str) -> String {
        let folder = self.dir.path().display().to_string();
        self.python.run("-c", &[&format!("{PRELUDE}{script}"), &folder])
    }

    /// Runs a verb of `quorate lake` as if a week had passed.
    fn quorate(&self, verb: &str, more: &[&str]) -> Ended {
        let endpoint = self.cluster.frontends[0].rpc();
        run_next_week([&["lake", verb, CATALOG, "--endpoints", &endpoint], more].concat())
    }

    fn import(&self, more: &[&str]) -> Ended {
        let database = self.dir.path().join("old.db").display().to_string();
        self.quorate("import", &[&["--from", &database], more].concat())
    }

    /// Returns the number of files in the warehouse whose names end like this.
    fn count(&self, ending: &str) -> usize {
        files(&self.dir.path().join("lake"), ending).len()
    }
}

#[test]
fn a_clean_up_spares_tables_of_other_catalogs_whatever_the_select_limit_is() {
    let site = Site::new();
    let second = site.dir.path().join("second");
    fs::create_dir(&second).expect("a test may create folders");
    site.sql(&format!(
        "CREATE EXTERNAL CATALOG second PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = 'file://{}'); CREATE DATABASE second.shop",
        second.display()
    ));
    let second = "second = load_catalog('second', uri=URIS[0], warehouse='second')";
    site.python(&format!(
        "{second}
import pyarrow.parquet
for name in 'abc':
    location = create(name).location()
    put(location + '/data/orphan')
adopted = path(location + '/data/adopted.parquet')
pyarrow.parquet.write_table(rows(3), adopted)
create('far', second).add_files([str(adopted)])"
    ));
    let all = ["--delete", "--unknown-tables", "--other-files"];
    site.sql("SET GLOBAL sql_select_limit = 0");
    site.quorate("clean", &all).expect(1, &["sql_select_limit"]);
    site.sql("SET GLOBAL sql_select_limit = 2");
    site.quorate("clean", &all).expect(0, &["3 files with 3 B were deleted"]);
    let read = format!("{second}\nfor name in 'abc': ids(name)\nids('far', second)");
    assert_eq!(site.python(&read), "[1, 2]\n[1, 2]\n[1, 2]\n[1, 2, 3]\n");
}

#[test]
fn files_of_other_programs_and_of_tables_without_gc_stay() {
    let site = Site::new();
    site.python(
        "put(create('shared', properties={'gc.enabled': 'False'}).location() + '/data/expired')
location = create('orders').location()
for name in ['data/orphan', '_temporary/part', 'metadata/version-hint.text']:
    put(f'{location}/{name}')
for name in ['shop/hive/dt=1/000000_0', 'delta/_delta_log/0.json', '_checkpoints/chk-7/_metadata']:
    put(f'{folder}/lake/{name}')",
    );
    let told = ["1 files with 1 B were deleted", "5 files with 5 B are kept", "gc.enabled off"];
    site.quorate("clean", &["--delete"]).expect(0, &told);
    assert_eq!(["orphan", "000000_0"].map(|name| site.count(name)), [0, 1]);
    site.quorate("clean", &["--delete", "--other-files"]).expect(0, &["5 files with 5 B were"]);
    assert_eq!(["expired", "000000_0"].map(|name| site.count(name)), [1, 0]);
}

#[test]
fn an_old_file_is_young_again_when_it_is_moved_into_a_table() {
    let site = Site::new();
    let folder = site.python("print(path(create('orders').location()))");
    let old = site.dir.path().join("old.parquet");
    let file = File::create(&old).expect("a test may write files");
    file.set_modified(SystemTime::now() - WEEK).expect("a test may change times");
    fs::rename(old, format!("{}/data/old.parquet", folder.trim())).expect("a test may move files");
    let endpoint = site.cluster.frontends[0].rpc();
    run_program(["lake", "clean", CATALOG, "--delete", "--endpoints", &endpoint]).expect(0, &[]);
    assert_eq!(site.count("old.parquet"), 1);
    site.quorate("clean", &["--delete"]).expect(0, &[]);
    assert_eq!(site.count("old.parquet"), 0);
}

#[test]
fn a_table_in_doubt_keeps_its_files_and_the_rest_is_cleaned() {
    let site = Site::new();
    site.python(
        "put(create('orders').location() + '/data/orphan')
table = create('broken')
put(table.location() + '/data/unsure')
manifests = path(table.current_snapshot().manifest_list)
manifests.rename(f'{folder}/outside.avro')
manifests.symlink_to(f'{folder}/outside.avro')",
    );
    let told = ["1 files with 1 B were deleted", "lake.shop.broken: cannot use", "was not read"];
    site.quorate("clean", &["--delete"]).expect(1, &told);
    assert_eq!(["orphan", "unsure", ".parquet"].map(|name| site.count(name)), [0, 1, 2]);
    site.quorate("check", &[]).expect(1, &["UNCHECKED lake.shop.broken"]);
}

#[test]
fn the_trial_run_of_an_import_names_what_is_skipped_and_a_clean_up_keeps_that() {
    let site = Site::new();
    site.python(
        "create('orders', old()).append(rows(3))
old().rename_table('shop.orders', 'shop.orders_2025')
create('orders', old())
create('plain', old(f'{folder}/lake'))
large = path(create('large', old()).metadata_location)
large.write_text(large.read_text() + ' ' * (257 << 20))",
    );
    let skipped = ["skipped shop.large: its metadata has", "overlaps with the location of table"];
    let trial = site.import(&[]).expect(1, &skipped);
    let real = site.import(&["--yes"]).expect(1, &["2 taken over, 0 taken over before, 2 skipped"]);
    assert_eq!(trial.replace("to take over", "taken over"), real);
    assert_eq!(real.lines().count(), 3, "scripts get the skipped tables and the counts: {real}");
    site.quorate("clean", &["--delete"]).expect(0, &["0 files with 0 B were", "not know 2 tables"]);
    let found = site.quorate("check", &[]).expect(0, &[]);
    assert_eq!(found.matches("UNKNOWN").count(), 2, "{found}");
    let read = "ids('orders'); ids('plain'); ids('orders_2025', old()); ids('large', old())";
    assert_eq!(site.python(read), "[1, 2]\n[1, 2]\n[1, 2, 3]\n[1, 2]\n");
}

#[test]
fn the_file_of_a_hadoop_catalog_is_not_newer_than_the_commits_after_it() {
    let site = Site::new();
    site.python(
        "document = path(create('orders', old()).metadata_location)
hadoop = document.rename(document.with_name('v57.metadata.json'))
lake.register_table('shop.orders', f'file://{hadoop}').append(rows(3))",
    );
    assert_eq!(site.quorate("check", &[]).expect(0, &[]), "");
}

#[test]
fn odd_keys_of_a_bucket_cost_one_table_and_markers_of_folders_are_no_garbage() {
    let (server, dir) = (S3::start(&Python::new()), crate::folder());
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend: &mut Frontend| {
        for (name, value) in server.environment() {
            frontend.set_environment(&name, &value);
        }
    });
    lake::create_at(&cluster, &format!("s3://{}/lake", lake::BUCKET));
    let script = format!(
        "{PRELUDE}
import boto3
s3 = boto3.client('s3', endpoint_url=os.environ['AWS_ENDPOINT_URL'], region_name='us-east-1')
for name, keys in [('a', ['data/dir/']), ('odd', ['data/x//y']), ('z', [])]:
    bucket, table = create(name).location().removeprefix('s3://').split('/', 1)
    for key in keys + ['data/orphan']:
        s3.put_object(Bucket=bucket, Key=f'{{table}}/{{key}}', Body=b'')"
    );
    Python::of(&cluster).with(server.environment()).run("-c", &[&script, ""]);
    let mut clean = Command::new(binary());
    clean.env_clear().envs(server.environment());
    clean.args(["lake", "clean", CATALOG, "--older-than", "0s", "--endpoints"]);
    clean.arg(cluster.frontends[0].rpc());
    // The frontend tells its time in whole seconds, so a file of this second is too young.
    let ended = eventually("both orphans are old enough", || {
        Some(Ended::of(&mut clean)).filter(|ended| ended.out.lines().count() >= 2)
    });
    let listed = ended.expect(1, &["these 2 files", "data/x//", "Rename or delete"]);
    assert!(
        listed.lines().all(|line| line.ends_with("/orphan") && !line.contains("/odd")),
        "{listed}"
    );
}

#[test]
fn no_clean_up_deletes_a_file_of_a_table_that_has_left_for_another_catalog() {
    let site = Site::new();
    site.python(
        "import requests
put(create('stays').location() + '/data/x.orphan')
put(create('leaves').location() + '/data/y.orphan')
left = requests.post(URIS[0] + '/v1/lake/namespaces/shop/tables/leaves/unregister').json()
old().register_table('shop.leaves', left['metadata-location']).append(rows(3))",
    );
    site.quorate("clean", &["--delete", "--unknown-tables", "--other-files"]).expect(0, &[]);
    assert_eq!((site.count("x.orphan"), site.count("y.orphan")), (0, 1));
    let back =
        "lake.register_table('shop.back', old().load_table('shop.leaves').metadata_location)";
    assert_eq!(site.python(&format!("{back}\nids('back')")), "[1, 2, 3]\n");
}

#[test]
fn a_cleanup_by_hand_keeps_the_files_that_the_properties_of_maintenance_keep() {
    let site = Site::new();
    site.python("for name in ['a', 'b']: put(create(name).location() + f'/data/{name}.orphan')");
    let clean = |more: &[&str]| site.quorate("clean", &[&["--delete"], more].concat());
    let set = |on: &str, age: &str| {
        site.sql(&format!("ALTER {on} SET ('maintenance.min-file-age' = '{age}')"));
    };

    set("CATALOG lake", "8d");
    clean(&[]).expect(0, &["0 files with 0 B were deleted"]);
    let listed = site.quorate("clean", &["--older-than", "2d"]).expect(0, &["below the 8days"]);
    assert_eq!(listed.matches(".orphan").count(), 2, "{listed}");

    set("CATALOG lake", "");
    site.sql("ALTER CATALOG lake SET ('maintenance.keep-files' = '30d')");
    clean(&["--other-files"]).expect(0, &["lake: a property", "0 files with 0 B were deleted"]);
    site.sql("ALTER CATALOG lake SET ('maintenance.keep-files' = '')");

    set("TABLE lake.shop.a", "30d");
    clean(&[]).expect(0, &["lake.shop.a: a property"]);
    assert_eq!([site.count("a.orphan"), site.count("b.orphan")], [1, 0]);
    clean(&["--older-than", "2d"]).expect(0, &["only --older-than keeps its files"]);
    assert_eq!(site.count("a.orphan"), 0);
}
