//! Vended keys on real stores, for a weak user with a token. `make test-engines` runs these tests.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_tests::guide::blocks;
use quorate_tests::lake::{self, BUCKET, Minio, Python, SeaweedFs};
use quorate_tests::{Cluster, Ended, free_ports, set_up};

/// The environments of the set-up with each DuckDB. Only DuckDB 1.5 writes beside the files of
/// main, and leaves its secrets behind.
const WITH_DUCKDB_1: &str = "lake-tools";
const WITH_DUCKDB_2: &str = "lake";

/// A store, and the two files with which a frontend uses it.
struct VendingStore {
    url: String,
    storage_keys: String,
    engine_keys: String,
}

impl VendingStore {
    fn of_minio(minio: &Minio) -> Self {
        Self {
            url: format!("http://{}", minio.address()),
            storage_keys: format!("[default]\n{}", minio.section(&format!("s3://{BUCKET}"))),
            engine_keys: minio.engine_keys(),
        }
    }

    /// Starts a frontend with the catalog `lake`, and runs tests of `tests/lake` with `clients`.
    fn run(
        self,
        folder: &Path,
        clients: &str,
        tests: &str,
        mut environment: Vec<(String, String)>,
    ) {
        let cluster = Cluster::start_prepared(folder, 1, None, |_, frontend| {
            for (key, content) in
                [("storage_keys_file", &self.storage_keys), ("engine_keys_file", &self.engine_keys)]
            {
                fs::write(folder.join(key), content).expect("a test may write files");
                frontend.configure(key, folder.join(key).display());
            }
            frontend.set_environment("AWS_EC2_METADATA_DISABLED", "true");
        });
        lake::create_at(&cluster, &format!("s3://{BUCKET}/lake"));
        let more = [
            ("CONSOLE_URL", format!("http://127.0.0.1:{}", cluster.frontends[0].http_port())),
            ("STORE_URL", self.url),
            ("PYTHONPATH", xtask::workspace().join("python").display().to_string()),
            ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
            // Without a secret, DuckDB would turn to Amazon's servers.
            ("DUCKDB_S3_ENDPOINT", "127.0.0.1:1".to_owned()),
        ];
        environment.extend(more.map(|(name, value)| (name.to_owned(), value)));
        let python = Command::new(set_up(clients).join("bin/python"));
        let mut python = Python::of(&cluster).with(environment).prepare(python);
        python.current_dir(xtask::workspace().join("tests/lake"));
        Ended::of(python.args(["-m", "unittest", tests])).expect(0, &[]);
    }
}

#[test]
fn on_minio_engines_change_rows_on_a_branch_whose_keys_harm_no_file_of_main() {
    let dir = crate::folder();
    let minio = Minio::start(&Python::new(), &dir.path().join("minio"));
    VendingStore::of_minio(&minio).run(dir.path(), WITH_DUCKDB_1, "test_vending", Vec::new());
}

#[test]
fn seaweedfs_holds_a_warehouse_and_vends_keys_as_the_guide_sets_it_up() {
    let dir = crate::folder();
    let guide = fs::read_to_string(xtask::workspace().join("docs/use/storage.md"));
    let guide = blocks(&guide.expect("the guide can be read"));
    let block = |text: &str, secrets: &[&str]| {
        let found = guide.iter().find(|block| block.text.contains(text));
        let found = found.unwrap_or_else(|| panic!("the guide has no block with '{text}'"));
        let named = found.text.replace("://bucket", &format!("://{BUCKET}"));
        let named = named.replace(":::bucket", &format!(":::{BUCKET}"));
        secrets.iter().fold(named, |text, secret| text.replacen('…', secret, 1))
    };
    let keys = [SeaweedFs::KEY, SeaweedFs::SECRET];
    let roles = block("signingKey", &["MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="]);
    let folder = dir.path().join("seaweedfs");
    let server = SeaweedFs::start(&Python::new(), &folder, &block("identities", &keys), &roles);
    let store = VendingStore {
        storage_keys: block("storage.keys\n", &keys)
            .replace("https://minio:9000", &format!("{}\nAWS_ALLOW_HTTP=true", server.url)),
        engine_keys: block("sts.dialect", &keys).replace("http://seaweedfs:8333", &server.url),
        url: server.url.clone(),
    };
    store.run(dir.path(), WITH_DUCKDB_2, "test_vending", Vec::new());
}

#[test]
fn the_clients_of_the_package_and_dbt_outlive_keys_that_a_store_grants_for_seconds() {
    let dir = crate::folder();
    let minio = Minio::start(&Python::new(), &dir.path().join("minio"));
    let [proxy] = free_ports();
    let mut store = VendingStore::of_minio(&minio);
    store.engine_keys = store.engine_keys.replace(&store.url, &format!("http://127.0.0.1:{proxy}"));
    let environment = vec![
        ("PROXY_PORT".to_owned(), proxy.to_string()),
        ("QUORATE_DBT".to_owned(), format!("{}/bin/dbt", set_up(WITH_DUCKDB_1).display())),
    ];
    store.run(dir.path(), WITH_DUCKDB_1, "test_expiring_keys", environment);
}
