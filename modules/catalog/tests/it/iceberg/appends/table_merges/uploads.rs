//! The delete files that DuckDB may put into main's folders with the keys of a branch.

use quorate_guest::Delegation;

use super::*;
use crate::iceberg::client::{placed, request};

const VENDING: &str =
    "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";
const DUCKDB: &str = "duckdb/v1.5.5(linux_amd64) python/3.11";

/// Returns the path that DuckDB gives to a delete file.
fn of_duckdb(folder: &str, number: usize) -> String {
    format!("{folder}/data/0f8fad5b-d9cb-469f-a165-{number:012}-deletes.parquet")
}

impl Lake {
    /// Returns the patterns that a client gets with the table on the branch, and with new keys.
    fn uploads(&mut self, agent: &str) -> Vec<String> {
        let headers =
            [("x-iceberg-access-delegation", "vended-credentials"), ("user-agent", agent)];
        let [loaded, renewed] = ["", "/credentials"].map(|end| {
            let asked = request("GET", &(on_dev(ORDERS) + end), &Value::Null, &headers);
            match self.client.harness.http(&asked).body.iter().find_map(Delegation::of) {
                Some(Delegation::Keys(_)) => Vec::new(),
                Some(Delegation::KeysWithDefaults(_, defaults)) => {
                    defaults["quorate.uploads"].lines().map(str::to_owned).collect()
                }
                other => panic!("{other:?}"),
            }
        });
        assert_eq!(loaded, renewed);
        loaded
    }

    fn delete_here(&mut self, paths: &[String]) {
        let draft = self.draft(1);
        let commit = self.deleting_as(draft, &file(1), paths);
        self.post(&commit);
    }

    fn files_of_duckdb(&mut self) -> usize {
        self.listed().iter().filter(|(file, _)| file.path.ends_with("-deletes.parquet")).count()
    }
}

#[test]
fn only_duckdb_as_a_writer_on_the_branch_may_put_delete_files_into_mains_folder() {
    let mut lake = Lake::branched(2);
    lake.run(VENDING);
    let wanted =
        ["parquet", "puffin"].map(|it| format!("{}/*-????-????????????-deletes.{it}", lake.folder));
    assert_eq!(lake.uploads(DUCKDB), wanted);
    assert_eq!(lake.uploads("PyIceberg/0.12.0"), [""; 0]);
    lake.dev().insert(2);
    assert_eq!(lake.uploads(DUCKDB), wanted);

    lake.client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO USER jack"]);
    assert_eq!(lake.uploads(DUCKDB), [""; 0]);
    lake.client.run_for_jack(&["GRANT USAGE ON CATALOG `lake@dev` TO USER jack"]);
    assert_eq!(lake.uploads(DUCKDB), wanted);
}

#[test]
fn with_vending_no_delete_file_of_main_or_of_a_merge_keeps_the_name_that_duckdb_gave_it() {
    let mut lake = Lake::new(2, false);
    lake.run(VENDING);
    lake.insert(1);
    let (home, spark) =
        (lake.folder.clone(), of_duckdb(&lake.folder, 0).replace("-del", "-00001-del"));
    lake.delete_here(&[of_duckdb(&home, 1), spark.clone()]);
    lake.run(CREATE);
    let fork = lake.dev().folder.clone();
    lake.delete_here(&[of_duckdb(&home, 2), of_duckdb(&fork, 3)]);
    lake.merge(MERGE);

    let paths = Vec::from_iter(lake.listed().into_iter().map(|(file, _)| file.path));
    let contents = paths.iter().filter_map(|path| lake.client.harness.documents.get(path));
    let mut originals = Vec::from_iter(contents.map(|it| String::from_utf8(it.to_vec()).unwrap()));
    originals.sort();
    let mut wanted = [of_duckdb(&home, 1), of_duckdb(&home, 2), of_duckdb(&fork, 3), spark.clone()];
    wanted.sort();
    assert_eq!(originals, wanted);
    assert_eq!(Vec::from_iter(paths.iter().filter(|path| wanted.contains(path))), [&spark]);
    assert_eq!(lake.uploads(DUCKDB).len(), 4, "two kinds of files, in two folders");
}

#[test]
fn no_upload_is_allowed_while_any_snapshot_of_main_has_a_file_with_such_a_name() {
    let mut lake = Lake::new(2, false);
    lake.insert(1);
    lake.delete_here(&[of_duckdb(&lake.folder, 1)]);
    lake.insert(2);
    assert_eq!(lake.files_of_duckdb(), 1, "without vending, the catalog copies nothing");
    lake.swap_files("replace", 3);
    let earlier = lake.ancestors().split_off(1);
    lake.run(VENDING);
    // The first round expires the snapshot that has added the file, but not its child.
    for expired in [&earlier[1..], &earlier[..1]] {
        lake.run(CREATE);
        assert_eq!(lake.uploads(DUCKDB), [""; 0]);
        lake.run(DROP);
        lake.expire(expired);
    }
    lake.run(CREATE);
    assert_eq!(lake.uploads(DUCKDB).len(), 2);
}

#[test]
fn more_delete_files_than_a_request_copies_keep_their_names_and_end_the_uploads() {
    let mut lake = Lake::branched(2);
    lake.run(VENDING);
    let many = |folder: &str| Vec::from_iter((0..300).map(|number| of_duckdb(folder, number)));
    let home = lake.folder.clone();
    let mut paths = many(&lake.dev().folder);
    paths.push(of_duckdb(&home, 300));
    lake.delete_here(&paths);
    assert_eq!(lake.files_of_duckdb(), 300, "the file in main's folder is still copied");
    assert_eq!(lake.uploads(DUCKDB).len(), 2);

    lake.main().delete_here(&many(&home));
    assert_eq!(lake.files_of_duckdb(), 300);
    assert_eq!(lake.uploads(DUCKDB), [""; 0]);
}

#[test]
fn no_upload_is_allowed_if_a_list_is_lost_or_the_folder_has_passed_to_another_table() {
    let mut lake = Lake::branched(2);
    lake.run(VENDING);
    let list = lake.line()[0]["manifest-list"].as_str().unwrap().to_owned();
    let content = lake.client.harness.documents.get(&list).unwrap().to_vec();
    lake.client.harness.documents.put(&list, b"no Avro".to_vec());
    assert_eq!(lake.uploads(DUCKDB), [""; 0]);
    lake.client.harness.documents.put(&list, content);
    assert_eq!(lake.uploads(DUCKDB).len(), 2);

    lake.run("DROP TABLE lake.shop.orders");
    lake.client.done("POST", TABLES, &placed("orders", &lake.folder));
    assert_eq!(lake.uploads(DUCKDB), [""; 0]);
}
