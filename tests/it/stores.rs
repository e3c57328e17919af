//! Two catalogs on two MinIO servers with different keys. `make test-engines` runs this test.

use std::process::Command;
use std::{env, fs};

use quorate_tests::lake::{self, BUCKET, Minio, Python};
use quorate_tests::{Cluster, Ended};

/// The default store is a closed port, so whatever misses its section fails.
const DEFAULT: &str = "AWS_ENDPOINT_URL=http://127.0.0.1:1\nAWS_ALLOW_HTTP=true\n\
                       AWS_ACCESS_KEY_ID=nobody\nAWS_SECRET_ACCESS_KEY=no-secret\n\
                       AWS_EC2_METADATA_DISABLED=true\n";

#[test]
fn two_stores_serve_commits_vending_compaction_cleanup_and_backups() {
    let dir = crate::folder();
    let python = Python::new();
    let mut own = format!("[default]\n{DEFAULT}");
    let mut of_engines = String::new();
    // Both buckets have the same name, and the second folder's name begins with that of the first.
    let _servers = ["lake", "lake2"].map(|name| {
        let minio = Minio::with_key(&python, &dir.path().join(name), name);
        let url = format!("s3://{BUCKET}/{name}");
        own += &minio.section(&url);
        of_engines += &format!("[write {url}]\nassume-role = arn:aws:iam::123456789012:role/e\n");
        minio
    });
    let own_file = dir.path().join("storage.keys");
    let engines_file = dir.path().join("engine.keys");
    fs::write(&own_file, own).expect("a test may write files");
    fs::write(&engines_file, of_engines).expect("a test may write files");

    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let tools = Ended::of(setup.arg("lake-tools")).expect(0, &[]);
    let path = format!("{}/bin:{}", tools.trim(), env::var("PATH").unwrap_or_default());
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        frontend.configure("storage_keys_file", own_file.display());
        frontend.configure("engine_keys_file", engines_file.display());
        frontend.configure("lake_worker", true);
        frontend.set_environment("PATH", &path);
        frontend
            .set_environment("PYTHONPATH", &xtask::workspace().join("python").to_string_lossy());
        frontend.set_environment("PYTHONDONTWRITEBYTECODE", "1");
    });
    let python = Python::of(&cluster).with(lake::tools(&cluster));
    python.run("several_stores.py", &[&own_file.to_string_lossy()]);
}
