//! The places of the files that a merge gives to a table.

use super::*;
use crate::iceberg::client::{DAY_US, LAKE};

const FOREIGN: &str = "in the location of another table";
const OUTSIDE: &str = "outside of the locations of all tables";
const STRICT: &str = "ALTER DATABASE lake.shop SET ('rule.unknown-rows' = 'refuse')";

fn at(path: &str) -> File {
    let mut file = file(2);
    file.path = path.to_owned();
    file
}

impl Lake {
    fn adopt(&mut self, file: File) {
        let draft = self.draft(2);
        self.commit_files(&draft, &[file]);
    }

    /// Creates a table, and returns its folder.
    fn other(&mut self, tables: &str, name: &str) -> String {
        self.client.done("POST", tables, &new_table(name)).text("/metadata/location").to_owned()
    }

    #[track_caller]
    pub(super) fn assert_told(&mut self, part: &str) {
        let told = format!("{:?}", self.client.harness.text(&format!("EXPLAIN {MERGE}")).unwrap());
        assert!(told.contains("MERGE would fail") && told.contains(part), "{told}");
        self.assert_refused(WITH_APPENDS, part);
    }
}

#[test]
fn a_new_file_in_the_folder_of_another_table_or_branch_is_refused() {
    let places: [fn(&mut Lake) -> String; 8] = [
        |lake| lake.other(TABLES, "scratch"),
        |lake| lake.other(TABLES, "scratch").replace("s3://bucket", "s3a://bucket/x/.."),
        |lake| lake.other(TABLES, "scratch") + "/a\\b" + &"/c".repeat(500),
        |lake| lake.other(TABLES, "scratch") + &lake.folder.replace(LAKE, "/../.."),
        |lake| lake.other(&on_dev(TABLES), "scratch"),
        |lake| {
            let folder = lake.other(TABLES, "scratch");
            lake.run("DROP TABLE lake.shop.scratch");
            folder
        },
        |lake| {
            let mut staged = new_table("scratch");
            staged["stage-create"] = true.into();
            lake.client.done("POST", TABLES, &staged).text("/metadata/location").to_owned()
        },
        |lake| {
            lake.run("CREATE BRANCH other ON CATALOG lake");
            let table = lake.client.get(&ORDERS.replace("lake", "lake@other"));
            table.text("/metadata/location").to_owned()
        },
    ];
    for (place, is_new) in places.into_iter().flat_map(|place| [(place, false), (place, true)]) {
        let mut lake = Lake::branched(2);
        let path = format!("{}/data/1.parquet", place(&mut lake));
        if is_new {
            lake.other(&on_dev(TABLES), "fresh");
        }
        let table = if is_new { format!("{TABLES}/fresh") } else { ORDERS.to_owned() };
        lake.at(on_dev(&table)).adopt(at(&path));
        lake.assert_told(FOREIGN);
    }
}

#[test]
fn no_kind_of_entry_or_snapshot_hides_a_foreign_file() {
    let ways: [fn(&mut Lake, File); 7] = [
        |lake, mut file| {
            (file.status, file.snapshot) = (Some(EXISTING), Some(lake.ancestors()[0]));
            lake.adopt(file);
        },
        |lake, mut file| {
            file.rows = Some(0);
            lake.adopt(file);
        },
        |lake, file| {
            let mut draft = lake.draft(2);
            draft.snapshot["summary"] = json!({ "operation": "delete" });
            draft.entries[0].content = Some(1);
            lake.commit_files(&draft, &[file]);
        },
        |lake, foreign| {
            let mut draft = lake.draft(2);
            draft.entries[0].path = foreign.path;
            lake.commit_files(&draft, &[file(2)]);
        },
        |lake, file| {
            lake.adopt(file);
            lake.swap_files("overwrite", 3);
        },
        |lake, file| {
            let draft = lake.draft_on("side", 2);
            lake.commit_files(&draft, &[file]);
        },
        |lake, file| {
            lake.adopt(file);
            lake.main().insert(3);
        },
    ];
    for (number, way) in ways.into_iter().enumerate() {
        let mut lake = Lake::branched(2);
        let foreign = at(&format!("{}/1.parquet", lake.other(&on_dev(TABLES), "scratch")));
        way(lake.dev(), foreign);
        let message = lake.client.sql_refused(WITH_APPENDS);
        assert!(message.contains(FOREIGN), "{number}: {message}");
    }
}

#[test]
fn own_and_inherited_files_pass_in_silence_and_others_are_named() {
    let mut lake = Lake::new(2, false);
    let mut inherited = at(&format!("{}/1.parquet", lake.other(TABLES, "source")));
    let own = at(&format!("{}/data/a=1/1.parquet", lake.folder));
    lake.adopt(inherited.clone());
    lake.run(CREATE);
    inherited.status = Some(EXISTING);
    let mut draft = lake.dev().draft(2);
    draft.entries.truncate(1);
    draft.snapshot["summary"] = json!({ "operation": "overwrite" });
    let new = at(&format!("{}/data/2.parquet", lake.folder));
    lake.commit_files(&draft, &[inherited, own, new]);
    assert!(lake.merge(MERGE).contains("warnings: []"));

    let draft = lake.dev().draft(2000);
    let hive = (0..1000).map(|day| at(&format!("{LAKE}/hive/day={day}/1.parquet")));
    lake.commit_files(&draft, &Vec::from_iter(hive));
    lake.run(STRICT);
    let answer = lake.merge(MERGE);
    assert!(answer.contains(&format!("1000 new files lie {OUTSIDE}")), "{answer}");
    assert!(answer.contains("hive/day=0/1.parquet"), "{answer}");
}

#[test]
fn a_manifest_in_a_shared_path_gives_the_names_of_files_without_their_partitions() {
    for finding in [FOREIGN, OUTSIDE] {
        let mut lake = Lake::new(2, false);
        let shared = format!("{LAKE}/lists");
        let given = format!("'table-default.write.metadata.path' = '{shared}'");
        lake.run(&format!("ALTER CATALOG lake SET ({given})"));
        lake.post(&set(json!({ "write.metadata.path": shared })));
        let folder = if finding == FOREIGN { lake.other(TABLES, "pay") } else { LAKE.into() };
        lake.run(CREATE);
        lake.dev().folder = shared;
        lake.adopt(at(&format!("{folder}/data/salary=9/1.parquet")));
        let told = format!("{:?}", lake.client.harness.text(&format!("EXPLAIN {MERGE}")).unwrap());
        let parts = [finding, "1.parquet", "salary"].map(|part| told.contains(part));
        assert_eq!(parts, [true, true, false], "{told}");
    }
}

#[test]
fn a_manifest_that_cannot_be_read_stops_a_merge_unless_main_asks_for_a_warning() {
    let mut lake = Lake::branched(2);
    let draft = lake.dev().draft(2);
    lake.commit_files(&draft, &[file(2)]);
    lake.client.harness.documents.put(&draft.entries[0].path, [&b"AGS1"[..], &[7; 500]].concat());
    lake.assert_told("cannot be checked");
    lake.run(STRICT);
    lake.assert_told("cannot be checked");
    lake.run(&STRICT.replace("'refuse'", "'warn'"));
    assert!(lake.merge(MERGE).contains("cannot be checked"));
}

#[test]
fn a_merge_warns_while_keys_of_the_branch_can_still_write() {
    for switch in ["vended-credentials-enabled", "remote-signing-enabled"] {
        let mut lake = Lake::branched(2);
        lake.dev().insert(2);
        let warns = |lake: &mut Lake| {
            let answer = lake.client.harness.text(&format!("EXPLAIN {MERGE}")).unwrap();
            answer.warnings.iter().any(|one| one.message.contains("can still write"))
        };
        assert!(!warns(&mut lake));
        lake.run(&format!("ALTER CATALOG lake SET ('iceberg.catalog.{switch}' = 'true')"));
        // Only the caller can hold these keys.
        let plan = lake.client.harness.text(&format!("EXPLAIN {MERGE}")).unwrap();
        assert!(!warns(&mut lake) && format!("{plan:?}").contains("can still write"));
        lake.client.pass(DAY_US);
        assert!(!warns(&mut lake));
        lake.run("GRANT USAGE ON CATALOG `lake@dev` TO jack");
        lake.client.pass(DAY_US);
        assert!(warns(&mut lake));
        lake.run("REVOKE USAGE ON CATALOG `lake@dev` FROM jack");
        lake.client.pass(14 * 60_000_000);
        assert!(warns(&mut lake));
        lake.client.pass(2 * 60_000_000);
        assert!(!warns(&mut lake));
        lake.dev().insert(3);
        lake.other(&on_dev(TABLES), "more");
        if switch.starts_with("remote") {
            lake.run("ALTER CATALOG lake SET ('restore.step-size' = '1')");
        }
        let answer = format!("{:?}", lake.client.harness.text_to_end(MERGE).unwrap());
        assert_eq!(answer.matches("can still write").count(), 1, "{answer}");
        lake.run(DROP);
        lake.client.check();
    }
}
