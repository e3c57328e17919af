//! Tests of what a clean tells its caller, and of where it stops.

use parking_lot::Mutex;

use super::holds::listing;
use super::*;

const SECOND_US: i64 = 1_000_000;

/// Lists these folders, and notes the names of the files that must wait.
#[derive(Default)]
struct Noting {
    folders: Option<Vec<(Place, bool)>>,
    waiting: Mutex<Vec<String>>,
}

impl Scope for Noting {
    fn postpone(&self, file: &Place, _: i64) {
        self.waiting.lock().push(file.name().to_owned());
    }

    fn listed(&self) -> Option<Vec<(Place, bool)>> {
        self.folders.clone()
    }
}

/// Cleans the files that are older than 100 seconds.
fn within(scope: &Noting, lake: &Lake, holds: &[&str]) -> anyhow::Result<Summary> {
    let observer = Observer { progress: &mut |_| {}, garbage: &mut |_| Ok(()) };
    let wanted = Wanted { before_us: 100 * SECOND_US, ..usual() };
    run(clean_within(scope, &lake.store, &mut listing(lake, holds), &wanted, observer))
}

fn waiting(lake: &Lake, holds: &[&str]) -> Vec<String> {
    let scope = Noting::default();
    assert_eq!(within(&scope, lake, holds).unwrap().failures, [""; 0]);
    scope.waiting.into_inner()
}

#[test]
fn only_a_young_file_that_may_go_later_calls_for_another_clean() {
    let mut lake = lake();
    lake.own("new", Staged, Role::Table, "new");
    lake.inventory.warehouses.push(at("nested"));
    lake.store.lock().now_us = 100 * SECOND_US;
    let later = ["new/staged", "other/v1.metadata.json", "t/young"];
    let never = ["nested/v2.metadata.json", "t/_checkpoint"];
    later.iter().chain(&never).for_each(|path| lake.put(path, ""));
    assert_eq!(waiting(&lake, &[]), ["staged", "v1.metadata.json", "young"]);
}

#[test]
fn a_hold_that_time_ends_calls_for_another_clean() {
    for (hold, wanted) in [
        ("RETIRED t/metadata/x 100", &["x"][..]),
        ("RETIRED t/metadata/x 99", &[]),
        ("WRITER t 0", &["old"]),
        ("LAST-WRITER t 0", &[]),
    ] {
        let lake = lake();
        assert_eq!(waiting(&lake, &["FOLDER t 0", hold]), wanted, "{hold}");
        assert_eq!(lake.has("t/data/old"), hold.contains("WRITER"), "{hold}");
    }
}

#[test]
fn a_folder_that_cannot_be_listed_is_a_doubt_or_ends_the_clean_if_it_has_a_stray() {
    for has_stray in [false, true] {
        let lake = lake();
        lake.store.lock().unlistable = Some(at("x"));
        let folders = Some(vec![(at("u"), false), (at("x"), has_stray)]);
        let summary = within(&Noting { folders, ..Noting::default() }, &lake, &[]);
        assert_eq!(summary.ok().map(|it| it.doubts.len()), (!has_stray).then_some(1));
        assert_eq!(lake.has("u/data/lost"), has_stray);
    }
}

#[test]
fn a_quiet_lake_is_looked_at_three_times_and_all_tables_and_files_are_counted() {
    let (lake, mut looks, mut told) = (lake(), 0, Vec::new());
    let files = lake.store.lock().files.len() as u64 - 1;
    let look = || {
        looks += 1;
        Ok(lake.inventory.clone())
    };
    let observer = Observer { progress: &mut |step| told.push(step), garbage: &mut |_| Ok(()) };
    run(clean(&lake.store, &mut Looks(look), &usual(), observer)).unwrap();
    assert_eq!(looks, 3);
    assert_eq!([told[0], told[told.len() - 1]], [Progress::Tables(2), Progress::Files(files)]);
}

#[test]
fn a_store_that_deletes_nothing_ends_the_clean() {
    let lake = lake();
    (0..2 * FAILURES_MAX).for_each(|number| lake.put(&format!("t/data/x{number}"), ""));
    lake.store.lock().fails = Some(Box::new(|place| place.name().starts_with('x')));
    assert_eq!(cleaned(&lake, &usual()).1.failures.len(), FAILURES_MAX);
}

#[test]
fn a_writer_that_only_snapshots_show_calls_for_another_clean_unless_it_wrote_the_last_one() {
    let list = at(LIST).to_string();
    let streamed = json!({ "manifest-list": list, "summary": { "kafka.connect.offsets.t": "{}" } });
    let plain = json!({ "manifest-list": list });
    for (snapshots, wanted) in [([&streamed, &plain], &["old"][..]), ([&plain, &streamed], &[])] {
        let lake = lake();
        lake.edit(&at(DOCUMENT), &at(DOCUMENT), &json!({ "snapshots": snapshots }));
        assert_eq!(waiting(&lake, &["PAUSE /lake 0"]), wanted);
        assert!(lake.has("t/data/old"));
    }
}
