//! A refusal quotes only files that its table has for itself.

use super::*;

const WRITER: &str = "GRANT WRITER ON DATABASE lake.shop TO jack";
const VALUES: &str = ". Values: min(id) = -5";

/// Sends wrong rows with further updates. Returns whether the error and its record have the values.
fn tells_values(lake: &mut Lake, updates: &[Value]) -> [bool; 2] {
    let mut commit = lake.appending("main", file(&[-5], 0));
    commit["updates"].as_array_mut().unwrap().extend_from_slice(updates);
    let message = lake.client.refused("POST", ORDERS, &commit).2;
    has_values(lake, &message)
}

/// Returns whether the error for wrong rows and its record have the values.
fn has_values(lake: &mut Lake, message: &str) -> [bool; 2] {
    assert!(message.contains("rows break id >= 0"), "{message}");
    lake.client.harness.run_epilogue().expect("a rule has refused").unwrap();
    let kept = format!("{:?}", lake.client.harness.rows("quorate.rule_refusals", &[]).unwrap());
    [message.contains(VALUES), kept.contains(VALUES)]
}

#[test]
fn files_in_a_new_folder_give_their_values_only_to_a_user_of_the_whole_catalog() {
    for is_location in [true, false] {
        let mut lake = Lake::checked(false);
        lake.client.run_for_jack(&[WRITER]);
        lake.folder.push_str("-of-others");
        let moves = [match is_location {
            true => json!({ "action": "set-location", "location": lake.folder }),
            false => set(json!({ "write.metadata.path": lake.folder }))["updates"][0].take(),
        }];
        assert_eq!(tells_values(&mut lake, &moves), [false; 2]);
        lake.client.run_for_jack(&["GRANT WRITER ON CATALOG lake TO jack"]);
        // Each reader of the table sees the record.
        assert_eq!(tells_values(&mut lake, &moves), [true, false]);
    }
}

#[test]
fn files_in_the_folder_of_the_table_give_their_values_to_its_reader() {
    let mut lake = Lake::checked(false);
    lake.client.run_for_jack(&["GRANT SELECT, INSERT ON TABLE lake.shop.orders TO jack"]);
    assert_eq!(tells_values(&mut lake, &[]), [true; 2]);
}

#[test]
fn a_staged_table_gives_its_values_to_the_user_who_staged_it() {
    let mut lake = Lake::checked(false);
    lake.client.run_for_jack(&[WRITER]);
    let mut table = new_table("new");
    table["stage-create"] = true.into();
    let staged = lake.client.done("POST", TABLES, &table).body["metadata"].take();
    lake.folder = staged["location"].as_str().unwrap().to_owned();
    let mut commit = lake.appending("main", file(&[-5], 0));
    let mut updates = vec![
        json!({ "action": "assign-uuid", "uuid": staged["table-uuid"] }),
        json!({ "action": "set-location", "location": lake.folder }),
    ];
    updates.extend(to_schema(&staged["schemas"][0]));
    updates.append(commit["updates"].as_array_mut().unwrap());
    let creation = json!({ "requirements": [{ "type": "assert-create" }], "updates": updates });
    let message = lake.client.refused("POST", &format!("{TABLES}/new"), &creation).2;
    assert!(message.ends_with(VALUES), "{message}");
}

#[test]
fn the_metadata_file_of_another_database_gives_no_values_to_a_user_who_registers_it() {
    let mut lake = Lake::new(2, false);
    let body = json!({ "name": "copy", "metadata-location": lake.client.pointer() });
    lake.client.run_for_jack(&[
        "CREATE DATABASE lake.own",
        "CREATE COMMIT RULE r ON DATABASE lake.own \
         CHECK (after == null || after.format_version == 1)",
    ]);
    for (place, has_values) in [("DATABASE lake.own", false), ("CATALOG lake", true)] {
        lake.client.run_for_jack(&[&format!("GRANT WRITER ON {place} TO jack")]);
        let message = lake.client.refused("POST", "/v1/lake/namespaces/own/register", &body).2;
        assert!(message.contains("is false"), "{message}");
        assert_eq!(
            message.ends_with("Values: after['format-version'] = 2"),
            has_values,
            "{message}"
        );
    }
}

/// Returns a table without rules. Its next files lie in a path of its own, or in the path that the
/// catalog gives to all tables.
fn with_metadata_path(is_shared: bool) -> Lake {
    let mut lake = Lake::new(2, false);
    lake.folder.push_str("-metadata");
    if is_shared {
        let given = format!("'table-default.write.metadata.path' = '{}'", lake.folder);
        lake.client.run_as_root(&[&format!("ALTER CATALOG lake SET ({given})")]);
    }
    lake.client.done("POST", ORDERS, &set(json!({ "write.metadata.path": lake.folder })));
    lake.client.run_as_root(&["CREATE DATABASE lake.checked"]);
    lake.client.run_as_root(&["ALTER DATABASE lake.checked SET ('rule.rows' = 'id >= 0')"]);
    lake
}

/// Returns whether a writer of two databases gets the values of wrong rows in a metadata path.
fn path_gives_values(way: &str, is_shared: bool) -> [bool; 2] {
    let mut lake = with_metadata_path(is_shared);
    let commit = lake.appending("main", file(&[-5], 0));
    match way {
        "move" | "merged move" => _ = lake.client.done("POST", ORDERS, &commit),
        _ => lake.rule("rows", "id >= 0"),
    }
    lake.client.run_for_jack(&[
        WRITER,
        "GRANT WRITER ON DATABASE lake.checked TO jack",
        "GRANT ALTER ON CATALOG lake TO jack",
    ]);
    let (path, body) = match way {
        "commit" | "merged commit" => (ORDERS, commit),
        _ => ("/v1/lake/tables/rename", renaming(["shop", "orders"], ["checked", "orders"])),
    };
    let message = if way.starts_with("merged") {
        lake.client.harness.text_to_end("CREATE BRANCH dev ON CATALOG lake").unwrap();
        lake.client.done("POST", &path.replace("lake", "lake@dev"), &body);
        lake.client.sql_refused("MERGE BRANCH dev INTO lake")
    } else {
        lake.client.refused("POST", path, &body).2
    };
    has_values(&mut lake, &message)
}

#[test]
fn files_in_a_metadata_path_give_their_values_unless_tables_share_the_path() {
    let ways = ["commit", "move", "merged commit", "merged move"];
    for is_shared in [false, true] {
        let found = ways.map(|way| (way, path_gives_values(way, is_shared)));
        assert_eq!(found, ways.map(|way| (way, [!is_shared; 2])));
    }
}

#[test]
fn a_manifest_in_a_shared_path_gets_a_verdict_only_for_the_data_files_of_its_table() {
    for is_default in [true, false] {
        let mut lake = with_metadata_path(is_default);
        let pay = lake.client.done("POST", TABLES, &new_table("pay"));
        let shares = set(json!({ "write.metadata.path": lake.folder }));
        lake.client.done("POST", &format!("{TABLES}/pay"), &shares);
        lake.rule("rows", "id >= 0");
        lake.rule("unknown-rows", "refuse");
        lake.client.run_for_jack(&["GRANT SELECT, INSERT ON TABLE lake.shop.orders TO jack"]);
        let orders = lake.client.done("GET", ORDERS, &Value::Null);
        for (table, wanted) in [(pay, [UNKNOWN; 2]), (orders, [BROKEN, HOLDS])] {
            let verdicts = [-1, 1].map(|id| {
                let mut file = file(&[id], 0);
                file.path = format!("{}/data/{id}.parquet", table.text("/metadata/location"));
                lake.add(file)
            });
            assert_eq!(verdicts, wanted, "{is_default}");
        }
    }
}
