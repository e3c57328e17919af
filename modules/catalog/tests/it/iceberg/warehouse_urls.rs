//! One place has one spelling among the warehouses of a cluster.

use super::client::Client;

fn creating(url: &str) -> String {
    format!(
        "CREATE EXTERNAL CATALOG other PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = '{url}')"
    )
}

#[test]
fn a_new_warehouse_has_no_port_and_no_login_and_its_refusal_shows_no_secret() {
    let mut client = Client::empty();
    for (url, reason) in [
        ("s3://second:9000/lake", "port"),
        ("s3://second:/lake", "port"),
        ("s3://%73econd/lake", "port"),
        ("abfss://c@a.dfs.core.windows.net:443/lake", "port"),
        ("s3a://id:hunter2@second/lake", "login"),
        ("s3://id:a//hunter2@second/..", "login"),
        ("gs://hunter2@second/lake", "login"),
        ("abfss://c:hunter2@a.dfs.core.windows.net/lake", "login"),
        ("az://c/lake?sig=hunter2", "login"),
    ] {
        let message = client.sql_refused(&creating(url));
        assert!(message.contains(reason) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn a_new_warehouse_overlaps_with_no_other_spelling_of_a_stored_one() {
    const AZURE: &str = "abfss://c@a.dfs.core.windows.net/lake";
    for (stored, new, overlaps) in [
        ("s3://second:9000/lake", "s3://second/lake/inner", true),
        ("s3://id:hunter2@second/lake", "s3a://second", true),
        ("gs://%73econd/lake", "gs://second/lake", true),
        ("s3://second/lake", "s3://Second/lake", true),
        (AZURE, "az://c/lake", true),
        (AZURE, "abfs://c@A.blob.core.windows.net/lake", true),
        (AZURE, "abfss://c@b.dfs.core.windows.net/lake", false),
        ("s3://second:9000/lake", "s3://second/lake2", false),
        ("s3://second/lake", "gs://second/lake", false),
    ] {
        let mut client = Client::empty();
        client.create_warehouse("lake", stored, &[]);
        if overlaps {
            let message = client.sql_refused(&creating(new));
            assert!(message.contains("overlaps with the warehouse of catalog 'lake'"), "{message}");
        } else {
            client.run_as_root(&[&creating(new)]);
        }
    }
}

#[test]
fn a_stored_warehouse_with_a_login_works_and_is_shown_without_the_login() {
    let mut client = Client::empty();
    client.create_warehouse("lake", "s3://id:hunter2@second/lake", &[]);
    client.run_as_root(&["CREATE DATABASE lake.shop", "CREATE TABLE lake.shop.orders (id INT)"]);
    let shown = format!("{:?}", client.harness.text("SHOW CREATE CATALOG lake").unwrap());
    assert!(shown.contains("s3://***@second/lake") && !shown.contains("hunter2"), "{shown}");
}
