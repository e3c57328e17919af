//! Checks of rows. `tests/lake/row_checks.py` has the manifests of real engines.

use quorate_avro::manifests::{self, ADDED, EXISTING, File};

use super::super::client::{REGISTER, renaming, to_schema, update};
use super::super::rule_input::Seen;
use super::*;

mod arrivals;
mod history;
mod meaning;
mod nested;
mod settings;
mod values;
mod vectors;

const HOLDS: &str = "holds";
const BROKEN: &str = "broken";
const UNKNOWN: &str = "unknown";

/// Returns a new data file with these values in the columns 1 and 2, and with some NULLs.
fn file(values: &[i64], nulls: i64) -> File {
    let mut file = File::default();
    file.path =
        format!("s3://bucket/secret=1/{}.parquet", values.iter().sum::<i64>() + 100 * nulls);
    (file.status, file.rows) = (Some(ADDED), Some(i64::try_from(values.len()).unwrap() + nulls));
    for column in [1, 2] {
        let metrics = file.columns.entry(column).or_default();
        let bounds = [values.iter().min(), values.iter().max()];
        metrics.bounds = bounds.map(|bound| Some(bound?.to_le_bytes().to_vec()));
        metrics.nulls = Some(nulls);
    }
    file
}

fn without_statistics() -> File {
    let mut file = file(&[1], 0);
    file.columns.clear();
    file
}

impl Lake {
    /// Returns a table whose database refuses negative ids, and unknown verdicts.
    fn checked(is_merging: bool) -> Self {
        let mut lake = Self::new(2, is_merging);
        lake.rule("rows", "id >= 0");
        lake
    }

    fn rule(&mut self, name: &str, value: &str) {
        let statement = format!("ALTER DATABASE lake.shop SET ('rule.{name}' = '{value}')");
        self.client.run_as_root(&[&statement]);
    }

    /// Writes a snapshot whose new manifest has these files, and returns its commit.
    fn filled(&mut self, draft: &Draft, files: &[File]) -> Value {
        let commit = self.write(draft);
        self.client
            .harness
            .documents
            .put(&draft.entries[0].path, manifests::sketch(files).unwrap());
        commit
    }

    fn appending(&mut self, branch: &'static str, file: File) -> Value {
        let draft = self.draft_on(branch, file.rows.unwrap());
        self.filled(&draft, &[file])
    }

    fn verdict_at(&mut self, path: &str, body: &Value) -> &'static str {
        let before = self.versions();
        let answer = self.client.ask("POST", path, body);
        if answer.status < 300 {
            return HOLDS;
        }
        let (status, _, message) = answer.error();
        assert_eq!((status, self.versions()), (403, before), "{message}");
        assert!(message.contains(" forbids "), "{message}");
        if message.contains("rule.unknown-rows") { UNKNOWN } else { BROKEN }
    }

    fn verdict(&mut self, commit: &Value) -> &'static str {
        self.verdict_at(ORDERS, commit)
    }

    fn add(&mut self, file: File) -> &'static str {
        let commit = self.appending("main", file);
        self.verdict(&commit)
    }

    /// Appends a file from the time before the rule.
    fn add_unchecked(&mut self, file: File) {
        self.rule("rows", "off");
        assert_eq!(self.add(file), HOLDS);
        self.rule("rows", "id >= 0");
    }

    fn warnings(&self) -> usize {
        let rows = self.client.harness.rows("quorate.changes", &[]).unwrap();
        rows.iter().filter(|row| row.contains(&"rule warning".into())).count()
    }
}

#[test]
fn each_comparison_ends_at_its_limit_and_lets_null_pass() {
    let mut lake = Lake::checked(false);
    for (condition, good, bad) in [
        ("id >= -1", -1, -2),
        ("ID > 0", 1, 0),
        ("`id` <= 5", 5, 6),
        ("id < 5", 4, 5),
        ("id = 5", 5, 4),
        ("id = 5", 5, 6),
        ("absent > 0 and id between 1 and 3", 3, 4),
    ] {
        lake.rule("rows", condition);
        let files = [file(&[good], 1), file(&[], 2), file(&[good, bad], 0), without_statistics()];
        assert_eq!(files.map(|one| lake.add(one)), [HOLDS, HOLDS, BROKEN, UNKNOWN], "{condition}");
    }
    lake.rule("rows", "name IS NOT NULL");
    assert_eq!([0, 1].map(|nulls| lake.add(file(&[1], nulls))), [HOLDS, BROKEN]);
    lake.rule("rows", "name > 0");
    assert_eq!(lake.add(file(&[1], 0)), UNKNOWN);
    lake.client.check();
}

#[test]
fn a_breach_outweighs_a_doubt_and_shows_the_value_to_a_reader() {
    let mut lake = Lake::checked(false);
    let draft = lake.draft(3);
    let commit = lake.filled(&draft, &[without_statistics(), file(&[-5, 12], 0)]);
    assert_eq!(
        lake.client.refused("POST", ORDERS, &commit).2,
        "Commit rule rule.rows forbids this change of shop.orders: rows break id >= 0 in the file \
         7.parquet. Values: min(id) = -5"
    );
}

#[test]
fn of_merged_appends_only_the_one_with_wrong_rows_is_refused() {
    for padding in [0, 300_000] {
        let mut lake = Lake::checked(true);
        lake.client.done("POST", ORDERS, &set(json!({ "padding": "x".repeat(padding) })));
        lake.add(file(&[9], 0));
        let commits = [1, -2, 3, 4].map(|id| lake.appending("main", file(&[id], 0)));
        let requests = commits.map(|commit| request("POST", ORDERS, &commit, &[]));
        assert_eq!(lake.together(&requests), [200, 403, 200, 200]);
        assert_eq!(lake.rows(), [1, 2, 3, 4]);
    }
}

#[test]
fn wrong_rows_stop_their_whole_transaction() {
    let mut lake = Lake::checked(false);
    lake.client.create("other");
    for (id, status, owner) in [(-1, 403, Value::Null), (1, 204, "ann".into())] {
        let commit = lake.appending("main", file(&[id], 0));
        let both = transaction(&[("other", set(json!({ "owner": "ann" }))), ("orders", commit)]);
        assert_eq!(lake.client.send(&both).status, status);
        let other = lake.client.get(&format!("{TABLES}/other"));
        assert_eq!(other.body["metadata"]["properties"]["owner"], owner);
    }
}

#[test]
fn a_slow_store_decides_no_verdict() {
    let mut lake = Lake::checked(false);
    lake.rule("unknown-rows", "off");
    let draft = lake.draft(1);
    let commit = lake.filled(&draft, &[file(&[-1], 0)]);
    let (request, manifest) = (request("POST", ORDERS, &commit, &[]), &*draft.entries[0].path);
    let status = |late: &[&str]| slow::with_late(&lake, &request, late).unwrap();
    assert_eq!([status(&[manifest]), status(&[draft.list()])], [403; 2]);
    assert_eq!(status(&[manifest, draft.list()]), 503);
    lake.rule("unknown-rows", "refuse");
    lake.client.harness.documents.put(manifest, "damaged");
    assert_eq!(lake.verdict(&commit), UNKNOWN);
    lake.client.harness.documents.remove(manifest);
    assert_eq!(lake.verdict(&commit), UNKNOWN);
}

#[test]
fn a_large_commit_is_read_in_two_trips_up_to_the_limit() {
    for (manifests, last, verdict) in [(400, 1, HOLDS), (400, -1, BROKEN), (10_200, 1, UNKNOWN)] {
        let mut lake = Lake::checked(false);
        lake.add(file(&[1], 0));
        let mut draft = lake.draft(1);
        for number in 2..=manifests {
            let path = format!("{}/metadata/{number}.avro", lake.folder);
            let files = [file(&[if number == manifests { last } else { 1 }], 0)];
            lake.client.harness.documents.put(&path, manifests::sketch(&files).unwrap());
            draft.entries.push(Entry { path, ..draft.entries[0].clone() });
        }
        let commit = lake.filled(&draft, &vec![file(&[1], 0); 2000]);
        assert_eq!(lake.verdict(&commit), verdict);
        // The other trips read and write the metadata.
        assert_eq!(lake.client.harness.trips().len(), 3 + usize::from(verdict == HOLDS));
    }
}

#[test]
fn a_registered_table_is_checked_whole_and_tells_nothing_about_another_table() {
    let mut lake = Lake::checked(false);
    lake.add(file(&[1], 0));
    let good = lake.client.pointer();
    lake.add_unchecked(file(&[-1], 0));
    lake.add(file(&[2], 0));
    let bad = lake.client.pointer();
    for (name, document, verdict) in
        [("copy", &bad, UNKNOWN), ("orders", &bad, BROKEN), ("orders", &good, HOLDS)]
    {
        let body = json!({ "name": name, "metadata-location": document, "overwrite": true });
        assert_eq!(lake.verdict_at(REGISTER, &body), verdict);
    }
}

#[test]
fn a_rule_gets_the_statistics_that_all_new_files_state() {
    let mut lake = Lake::new(2, false);
    let seen = Seen::bind(&mut lake.client, "CATALOG lake");
    lake.add(file(&[100], 0));
    assert_eq!((seen.last().new_rows, lake.client.harness.trips().len()), (None, 2));
    lake.rule("row-statistics", "on");
    for (third, stated) in
        [(file(&[9], 0), json!([3, -3, 9])), (without_statistics(), json!([null, null, null]))]
    {
        let draft = lake.draft(6);
        let commit = lake.filled(&draft, &[file(&[], 2), file(&[-3, 4], 1), third]);
        lake.verdict(&commit);
        let rows = seen.last().new_rows.unwrap();
        assert_eq!((rows.files, rows.records, rows.complete), (3, 6, true));
        let (id, name) = (&rows.columns["id"], &rows.columns["name"]);
        assert_eq!((json!([id.nulls, id.min, id.max]), &name.min), (stated, &Value::Null));
    }
}

#[test]
fn expressions_judge_the_statistics_of_new_rows() {
    let mut lake = Lake::new(2, true);
    lake.client.run_as_root(&[
        "ALTER CATALOG lake SET ('rule.rows' = 'id >= 0', 'rule.not-null' = 'warn', \
         'rule.unknown-rows' = 'refuse', 'rule.row-statistics' = 'on')",
        "CREATE COMMIT RULE IF NOT EXISTS low_ids ON CATALOG lake \
         CHECK (new_rows == null || new_rows.files == 0 || new_rows.columns.id.max < 100)",
        "CREATE COMMIT RULE few_nulls ON CATALOG lake \
         CHECK (new_rows == null || new_rows.columns.id.nulls * 10 <= new_rows.records)",
    ]);
    let files = [file(&[99; 9], 1), file(&[99; 8], 1), file(&[100], 0), file(&[], 0)];
    assert_eq!(files.map(|one| lake.add(one)), [HOLDS, BROKEN, BROKEN, HOLDS]);
    assert_eq!(lake.warnings(), 1);
    let commits = [file(&[1; 50], 0), file(&[], 1)].map(|one| lake.appending("main", one));
    let requests = commits.map(|commit| request("POST", ORDERS, &commit, &[]));
    assert_eq!(lake.together(&requests), [200, 403]);
    lake.client.check();
}
