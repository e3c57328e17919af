//! The limit on the size of a branch.

use catalog_iceberg::state::branches::layer::{BYTES_MAX, LAYERS, SIZE};
use catalog_iceberg::state::branches::{self, Branch};
use catalog_shared::keys::Tail;
use quorate_guest::{Codec, store};

use super::{CREATE, DROP, with_branch};
use crate::iceberg::client::Client;

fn size_key(client: &Client) -> (u64, Tail) {
    let Branch { number, .. } = branches::named(&client.harness.store, "lake@dev").unwrap();
    (number, Tail(SIZE.stored_key(&0)))
}

fn size(client: &Client) -> u64 {
    u64::unpack(&LAYERS.get(&client.harness.store, &size_key(client)).unwrap().unwrap()).unwrap()
}

fn fill(name: &str, bytes: usize) -> String {
    format!("CREATE DATABASE `lake@dev`.{name} PROPERTIES ('a' = '{}')", "x".repeat(bytes))
}

#[test]
fn the_size_of_a_branch_follows_the_bytes_of_its_layer() {
    let mut client = with_branch(1);
    client.run_as_root(&[&fill("a", 25_000), &fill("b", 25_000)]);
    (0..20).for_each(|at| {
        client.run_as_root(&[&format!("ALTER DATABASE `lake@dev`.a SET ('b' = '{at}')")]);
    });
    let rows = store::prefix(&client.harness.store, &LAYERS.prefix(&size_key(&client).0));
    let stored: usize = rows.map(|(key, value)| key.len() + value.len()).sum();
    assert!(size(&client).abs_diff(stored as u64) < 500, "{} of {stored}", size(&client));
}

#[test]
fn a_full_branch_takes_no_change_until_it_is_merged_or_dropped() {
    for cure in [&["MERGE BRANCH dev INTO lake"][..], &[DROP, CREATE]] {
        let mut client = with_branch(1);
        let key = size_key(&client);
        LAYERS.put(&mut client.harness.store, &key, &Some((BYTES_MAX - 1000).pack()));
        client.run_as_root(&[&fill("a", 2000)]);
        assert!(client.sql_refused(&fill("b", 2000)).contains("Branch dev is full"));
        client.run_as_root(cure);
        client.run_as_root(&[&fill("b", 2000)]);
        client.check();
    }
}
