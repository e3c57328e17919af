//! Spark, PyIceberg and DuckDB on the same tables. `make test-engines` runs these tests.

use std::process::Command;

use quorate_tests::lake::{self, Python};
use quorate_tests::{Cluster, Ended};

use crate::lake::run;

/// Installs a part of `xtask/setup.sh`. Returns a Python for the cluster, with the folder of the
/// part in a variable such as `SPARK_FOLDER`.
pub fn python_with(part: &str, cluster: &Cluster) -> Python {
    Python::of(cluster).with(lake::tools(cluster)).with(installed(part))
}

fn installed(part: &str) -> Vec<(String, String)> {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let folder = Ended::of(setup.arg(part)).expect(0, &[]).trim().to_owned();
    vec![(format!("{}_FOLDER", part.to_uppercase()), folder)]
}

#[test]
fn spark_shares_tables_in_a_folder() {
    let (dir, cluster) = (crate::folder(), Cluster::start(3));
    lake::create(&cluster, dir.path());
    run(
        &python_with("spark", &cluster),
        &[
            "test_spark",
            "test_spark_moments",
            "test_spark_grafts",
            "test_spark_rules",
            "row_checks.BySpark",
        ],
    );
    cluster.assert_agreement(0);
}

#[test]
fn spark_shares_tables_on_minio_with_keys_from_the_catalog() {
    let dir = crate::folder();
    let (minio, cluster) = crate::trino::start_on_minio(dir.path());
    let python = python_with("spark", &cluster).with(minio.for_trino());
    run(&python, &["test_spark.Writes", "test_spark.Keys", "test_spark_moments.Moments"]);
    cluster.assert_agreement(0);
}

#[test]
fn spark_and_pyiceberg_use_minio_with_signatures_from_the_catalog() {
    let dir = crate::folder();
    let (minio, cluster) = crate::trino::start_on_minio(dir.path());
    let enable = "ALTER CATALOG lake SET ('iceberg.catalog.remote-signing-enabled' = 'true')";
    cluster.frontends[0].mariadb().ok(enable);
    let python = python_with("spark", &cluster).with(installed("s3fs")).with(minio.for_trino());
    run(&python, &["test_signing"]);

    // The package must work without the variable that the other tests set for PyIceberg.
    let package = [
        ("CONSOLE_URL", format!("http://127.0.0.1:{}", cluster.frontends[0].http_port())),
        ("PYTHONPATH", xtask::workspace().join("python").display().to_string()),
    ];
    let python = python.with(package.map(|(name, value)| (name.to_owned(), value)).into());
    run(&python, &["test_signing_package"]);
    cluster.assert_agreement(0);
}
