//! Clients of the Iceberg catalog: PyIceberg and DuckDB in Python, and writers in Rust. Object
//! stores for their tables: an S3 server, and Microsoft's emulator of Azure Blob Storage.

pub mod appender;
mod azure;
mod engines;
pub mod http;
mod manifests;
mod python;
mod s3;
mod seaweedfs;

use std::path::Path;

pub use azure::Azure;
pub use engines::{Minio, Trino};
pub use manifests::Rows;
pub use python::Python;
pub use s3::{BUCKET, S3};
pub use seaweedfs::SeaweedFs;

use crate::{Cluster, Frontend};

/// The name of the catalog in tests.
pub const CATALOG: &str = "lake";

/// Creates the catalog `lake` on a cluster, with a folder as its warehouse.
///
/// # Panics
/// If the catalog cannot be created.
pub fn create(cluster: &Cluster, warehouse: &Path) {
    std::fs::create_dir_all(warehouse).expect("a test may create folders");
    create_at(cluster, &format!("file://{}", warehouse.display()));
}

/// Creates the catalog `lake` on a cluster, with this URL as its warehouse.
///
/// # Panics
/// If the catalog cannot be created.
pub fn create_at(cluster: &Cluster, warehouse: &str) {
    cluster.frontends[0].mariadb().ok(&format!(
        "CREATE EXTERNAL CATALOG {CATALOG} PROPERTIES \
         ('type' = 'iceberg', 'iceberg.catalog.warehouse' = '{warehouse}')"
    ));
}

/// Returns the addresses at which the frontends serve Iceberg clients, as `host:port`.
pub fn addresses(cluster: &Cluster) -> Vec<String> {
    let address = |frontend: &Frontend| format!("127.0.0.1:{}", frontend.rest_port());
    cluster.frontends.iter().map(address).collect()
}

/// Returns the variables with which `tests/lake/tools.py` runs the `mariadb` client and the program
/// against a cluster.
pub fn tools(cluster: &Cluster) -> Vec<(String, String)> {
    let ports = cluster.frontends.iter().map(|frontend| frontend.query_port().to_string());
    vec![
        ("SQL_PORTS".to_owned(), ports.collect::<Vec<_>>().join(",")),
        ("QUORATE_PROGRAM".to_owned(), crate::binary().display().to_string()),
        ("QUORATE_ENDPOINTS".to_owned(), cluster.frontends[0].rpc()),
    ]
}
