//! Tests of the commands that the catalog declares to free space.

use catalog::Catalog;
use quorate_guest::space::SpaceEffect::{Removal, Revocation};
use quorate_guest::testing::Harness;

use crate::client::Client;

#[test]
fn only_commands_that_take_something_away_may_run_on_a_full_disk() {
    let mut client = Client { harness: Harness::<Catalog>::new() };
    client.harness.accounts.add_user(100, "jack");
    for (statement, effect) in [
        ("CREATE DATABASE d", None),
        ("CREATE TABLE d.t (a INT)", None),
        ("GRANT SELECT ON TABLE d.t TO jack", None),
        ("REVOKE SELECT ON TABLE d.t FROM jack", Some(Revocation)),
        ("ALTER TABLE d.t ADD COLUMN b INT", None),
        ("/* make room */ drop table d.t", Some(Removal)),
        ("SHOW TABLES FROM d", None),
    ] {
        client.run(statement);
        assert_eq!(client.harness.space_effect(), effect, "{statement}");
    }
}
