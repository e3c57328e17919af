//! The answers of the classifier of files, for each layout of folders.

use catalog_iceberg::state::keys::OBJECTS;
use catalog_iceberg::state::owners::path_owners::PathOwner::{
    Claimed, Exclusive, Foreign, Inherited, Shared, Unknown, Unowned,
};
use catalog_iceberg::state::owners::path_owners::PathOwners;
use serde_json::json;

use super::client::{Client, LAKE, TABLES, placed, set};

const FORKS: &str = "quorate.branches/tables/7-abc";

/// Returns a lake whose tables `a` and `b` have a data path each, and share a metadata path.
fn lake() -> Client {
    let mut client = Client::with_table();
    for name in ["a", "b"] {
        client.done("POST", TABLES, &placed(name, &format!("{LAKE}/{name}")));
        let paths = json!({
            "write.data.path": format!("{LAKE}/{name}-data"),
            "write.metadata.path": format!("{LAKE}/lists"),
        });
        client.done("POST", &format!("{TABLES}/{name}"), &set(paths));
    }
    client
}

fn homes_of_a(client: &Client) -> PathOwners<'_> {
    let store = &client.harness.store;
    let (_, table) = OBJECTS.iter(store).find(|(_, table)| table.name == "a").unwrap();
    PathOwners::of_table(store, &table)
}

#[test]
fn each_layout_has_one_answer_in_main_and_on_a_branch() {
    let client = lake();
    let mut main = homes_of_a(&client);
    ["new/place", "b"].iter().for_each(|folder| main.name(&format!("{LAKE}/{folder}")));
    let mut fork = homes_of_a(&client);
    fork.move_to(&format!("{LAKE}/{FORKS}/dev-2-x"));
    for (folder, wanted) in [
        ("a/data/day=1", [Exclusive, Inherited]),
        ("a-data/day=1", [Exclusive, Inherited]),
        ("lists", [Shared; 2]),
        ("new/place/metadata", [Claimed, Unowned]),
        ("new/other", [Unowned; 2]),
        ("ab", [Unowned; 2]),
        ("b/data", [Foreign; 2]),
        ("b-data", [Foreign; 2]),
        ("a/../b", [Foreign; 2]),
        ("b/../a", [Foreign; 2]),
        (&format!("{FORKS}/dev-2-x/data"), [Foreign, Exclusive]),
        (&format!("{FORKS}/dev-1-y/data"), [Foreign, Exclusive]),
        (&format!("{FORKS}/other-3-z/data"), [Foreign; 2]),
        ("quorate.branches/new/other-3-z/t", [Foreign; 2]),
    ] {
        let file = format!("{LAKE}/{folder}/1.parquet");
        assert_eq!([main.of_file(&file), fork.of_file(&file)], wanted, "{folder}");
    }
}

#[test]
fn partitions_take_one_search_and_scattered_folders_reach_the_limit() {
    let client = lake();
    for (start, wanted) in [("lists/day=", Shared), ("hive/day=", Unowned), ("top", Unknown)] {
        let path_owners = homes_of_a(&client);
        let all = (0..1000).map(|day| path_owners.of_folder(&format!("{LAKE}/{start}{day}")));
        assert_eq!(all.max(), Some(wanted), "{start}");
    }
}
