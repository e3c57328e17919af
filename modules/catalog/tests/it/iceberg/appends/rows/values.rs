//! A refusal quotes no file that its table does not have yet.

use super::*;

const WRITER: &str = "GRANT WRITER ON DATABASE lake.shop TO jack";
const VALUES: &str = ". Values: min(id) = -5";

/// Sends wrong rows with further updates. Returns whether the error and its record have the values.
fn tells_values(lake: &mut Lake, updates: &[Value]) -> [bool; 2] {
    let mut commit = lake.appending("main", file(&[-5], 0));
    commit["updates"].as_array_mut().unwrap().extend_from_slice(updates);
    let message = lake.client.refused("POST", ORDERS, &commit).2;
    assert!(message.contains("rows break id >= 0"), "{message}");
    lake.client.harness.run_epilogue().expect("a rule has refused").unwrap();
    let kept = format!("{:?}", lake.client.harness.rows("quorate.rule_refusals", &[]).unwrap());
    [message.ends_with(VALUES), kept.contains(VALUES)]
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
        assert_eq!(tells_values(&mut lake, &moves), [true; 2]);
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
