#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use proptest::prelude::*;

use super::*;
use crate::wasm::testing::{BrokenView, MapView};

fn text(bytes: &Bytes) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

fn keys(scan: &Scan) -> Vec<&str> {
    scan.pairs.iter().map(|(key, _)| text(key)).collect()
}

fn all(reverse: bool) -> Range<'static> {
    Range { low: b"a", high: b"z", reverse }
}

/// Removes a range in as many steps as needed.
fn delete_range(overlay: &mut Overlay, low: &[u8], high: &[u8]) -> Result<u64, ViewError> {
    let (mut rows, mut next) = (0, Some(Bytes::copy_from_slice(low)));
    while let Some(low) = next {
        let step = overlay.delete_step(&low, high, usize::MAX)?;
        (rows, next) = (rows + step.rows, step.next);
    }
    Ok(rows)
}

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

#[test]
fn an_unreadable_view_is_an_error_and_what_was_written_is_still_there() {
    let mut overlay = Overlay::new(Arc::new(BrokenView));
    overlay.put(bytes("k"), bytes("v"));
    assert_eq!(overlay.get(b"k").unwrap().as_deref(), Some(&b"v"[..]));
    assert!(overlay.get(b"other").is_err());
    assert!(overlay.scan(all(false), 10, 100).is_err());
    assert!(delete_range(&mut overlay, b"a", b"z").is_err());
}

#[test]
fn a_view_that_gives_empty_pages_for_ever_is_an_error() {
    struct Endless;
    impl View for Endless {
        fn get(&self, _: &[u8]) -> Result<Option<Bytes>, ViewError> {
            Ok(None)
        }
        fn scan(&self, _: Range<'_>, _: usize, _: usize) -> Result<Scan, ViewError> {
            Ok(Scan { pairs: Pairs::new(), done: false })
        }
    }
    assert!(Overlay::new(Arc::new(Endless)).scan(all(false), 10, 100).is_err());
}

#[test]
fn the_value_before_a_command_is_that_of_the_savepoint() {
    let mut overlay = Overlay::new(Arc::new(MapView::of([("a", "1"), ("b", "2")], 1)));
    overlay.savepoint();
    overlay.put(bytes("written"), bytes("x"));
    overlay.savepoint();
    assert_eq!(overlay.get(b"a").unwrap().as_deref(), Some(&b"1"[..]));
    assert_eq!(overlay.get(b"absent").unwrap(), None);
    for key in ["a", "b", "absent", "written"] {
        overlay.put(bytes(key), bytes("y"));
    }
    assert_eq!(overlay.before(b"a"), Ok(Some(bytes("1"))));
    assert_eq!(overlay.before(b"b"), Ok(Some(bytes("2"))));
    assert_eq!(overlay.before(b"absent"), Ok(None));
    assert_eq!(overlay.before(b"written"), Ok(Some(bytes("x"))));
}

#[test]
fn a_rolled_back_savepoint_leaves_nothing() {
    let mut overlay = Overlay::new(Arc::new(MapView::of([("a", "1"), ("b", "2")], 1)));
    overlay.savepoint();
    overlay.delete(bytes("a"));
    overlay.put(bytes("b"), bytes("x"));
    overlay.put(bytes("c"), bytes("3"));
    assert_eq!(keys(&overlay.scan(all(false), 10, 100).unwrap()), ["b", "c"]);
    overlay.rollback();
    assert_eq!(keys(&overlay.scan(all(true), 10, 100).unwrap()), ["b", "a"]);
    assert_eq!((overlay.top().len(), overlay.written_bytes()), (0, 0));
}

#[test]
fn a_committed_savepoint_wins_over_what_was_below() {
    let mut overlay = Overlay::default();
    overlay.put(bytes("a"), bytes("1"));
    overlay.put(bytes("b"), bytes("1"));
    overlay.savepoint();
    overlay.put(bytes("a"), bytes("2"));
    overlay.delete(bytes("b"));
    assert_eq!((overlay.top().len(), overlay.written_bytes()), (2, 3));
    overlay.commit();
    assert_eq!((overlay.top().len(), overlay.written_bytes()), (2, 7));
    let writes = overlay.into_writes();
    assert_eq!(writes, Writes::from([(bytes("a"), Some(bytes("2"))), (bytes("b"), None)]));
}

#[test]
fn a_page_ends_at_its_limits_and_says_whether_there_is_more() {
    let pairs = [("a", "1"), ("b", "22"), ("c", "333"), ("d", "4")];
    for page_rows in [1, 2, 3, 100] {
        let mut overlay = Overlay::new(Arc::new(MapView::of(pairs, page_rows)));
        overlay.delete(bytes("d"));
        let scan = |reverse, rows, bytes| {
            let scan = overlay.scan(all(reverse), rows, bytes).unwrap();
            (scan.pairs.iter().map(|(key, _)| text(key)).collect::<String>(), scan.done)
        };
        assert_eq!(scan(false, 2, 100), ("ab".into(), false));
        assert_eq!(scan(false, 3, 100), ("abc".into(), true));
        assert_eq!(scan(true, 2, 100), ("cb".into(), false));
        assert_eq!(scan(false, 9, 5), ("ab".into(), false));
        assert_eq!(scan(true, 9, 1), ("c".into(), false));
        assert_eq!(scan(false, 0, 100), (String::new(), false));
    }
}

#[test]
fn an_empty_or_inverted_range_holds_nothing() {
    let mut overlay = Overlay::new(Arc::new(MapView::of([("b", "1")], 9)));
    overlay.put(bytes("c"), bytes("1"));
    for (low, high) in [("b", "b"), ("c", "a"), ("", "")] {
        let range = Range { low: low.as_bytes(), high: high.as_bytes(), reverse: false };
        assert_eq!(overlay.scan(range, 9, 9), Ok(Scan { pairs: Pairs::new(), done: true }));
        assert_eq!(delete_range(&mut overlay, low.as_bytes(), high.as_bytes()), Ok(0));
    }
}

#[test]
fn deleting_a_range_goes_on_over_many_steps() {
    let pairs: Vec<_> = (0..3 * DELETE_STEP_ROWS).map(|n| format!("k{n:05}")).collect();
    let view = MapView::of(pairs.iter().map(|key| (key.as_str(), "v")), 700);
    let mut overlay = Overlay::new(Arc::new(view));
    overlay.delete(bytes("k00007"));
    overlay.put(bytes("kx"), bytes("v"));
    assert_eq!(delete_range(&mut overlay, b"k", b"l").unwrap(), pairs.len() as u64);
    assert_eq!(overlay.scan(all(false), 9, 9), Ok(Scan { pairs: Pairs::new(), done: true }));
}

#[test]
fn a_deletion_stops_after_the_rows_that_it_may_remove() {
    let view = MapView::of([("k1", ""), ("k2", ""), ("k3", ""), ("k4", "")], 10);
    let mut overlay = Overlay::new(Arc::new(view));
    let none = overlay.delete_step(b"k", b"l", 0).unwrap();
    assert_eq!((none.rows, none.next.as_deref()), (0, Some(&b"k"[..])));
    let step = overlay.delete_step(b"k", b"l", 3).unwrap();
    // Eight bytes were read: the three rows, and the next one.
    assert_eq!((step.rows, step.bytes, step.next.as_deref()), (3, 8, Some(&b"k3\0"[..])));
    assert_eq!(keys(&overlay.scan(all(false), 9, 99).unwrap()), ["k4"]);
    let last = overlay.delete_step(&step.next.unwrap(), b"l", 3).unwrap();
    assert_eq!((last.rows, last.next), (1, None));
}

/// Counts the rows that are read from a view.
struct Counting {
    view: MapView,
    rows: Arc<AtomicUsize>,
}

impl View for Counting {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.view.get(key)
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError> {
        let scan = self.view.scan(range, rows_max, bytes_max)?;
        self.rows.fetch_add(scan.pairs.len(), Ordering::Relaxed);
        Ok(scan)
    }
}

/// Returns an overlay over a view with these keys, and the number of rows that scans have read.
fn counting(keys: &[String]) -> (Overlay, Arc<AtomicUsize>) {
    let view = MapView::of(keys.iter().map(|key| (key.as_str(), "v")), usize::MAX);
    let rows = Arc::new(AtomicUsize::new(0));
    (Overlay::new(Arc::new(Counting { view, rows: Arc::clone(&rows) })), rows)
}

#[test]
fn a_queue_that_loses_its_first_row_again_and_again_reads_each_row_a_few_times() {
    const ROWS: usize = 2_000;
    let pairs: Vec<_> = (0..ROWS).map(|n| format!("k{n:05}")).collect();
    for reverse in [false, true] {
        let (mut overlay, rows) = counting(&pairs);
        for taken in 0..ROWS {
            // Each command has a savepoint, and some fail.
            overlay.savepoint();
            let first = overlay.scan(all(reverse), 1, 100).unwrap().pairs.remove(0).0;
            assert_eq!(text(&first), pairs[if reverse { ROWS - 1 - taken } else { taken }]);
            overlay.delete(first.clone());
            if taken % 100 == 0 {
                overlay.rollback();
                overlay.savepoint();
                overlay.delete(first);
            }
            overlay.commit();
        }
        assert_eq!(
            overlay.scan(all(reverse), 1, 100),
            Ok(Scan { pairs: Pairs::new(), done: true })
        );
        let read = rows.load(Ordering::Relaxed);
        assert!(read < 20 * ROWS, "{read} rows were read");
    }
}

#[test]
fn a_deleted_range_is_passed_once_and_then_skipped_from_wherever_a_scan_begins() {
    const ROWS: usize = 5_000;
    let pairs: Vec<_> = (0..ROWS).map(|n| format!("k{n:05}")).collect();
    let (mut overlay, rows) = counting(&pairs);
    pairs[10..4_990].iter().for_each(|key| overlay.delete(key.clone().into()));
    let read = |low: &str, reverse| {
        let before = rows.load(Ordering::Relaxed);
        let range = Range { low: low.as_bytes(), high: b"k04991", reverse };
        let scan = overlay.scan(range, 12, 1_000).unwrap();
        (scan.pairs.len(), rows.load(Ordering::Relaxed) - before)
    };
    assert!(read("k", false).1 >= 4_980);
    for (low, reverse, found) in
        [("k", false, 11), ("k", true, 11), ("k00020", false, 1), ("k02500", true, 1)]
    {
        let (pairs, rows) = read(low, reverse);
        assert_eq!(pairs, found, "from {low}");
        assert!(rows < 100, "{rows} rows were read from {low}");
    }
}

#[test]
fn a_range_that_was_deleted_in_steps_is_skipped_by_the_first_scan() {
    let pairs: Vec<_> = (0..5_000).map(|n| format!("k{n:05}")).collect();
    let (mut overlay, rows) = counting(&pairs);
    let mut next = Some(bytes("a"));
    while let Some(low) = next {
        next = overlay.delete_step(&low, b"k04999", 1).unwrap().next;
    }
    rows.store(0, Ordering::Relaxed);
    assert_eq!(keys(&overlay.scan(all(false), 9, 99).unwrap()), ["k04999"]);
    assert_eq!(rows.load(Ordering::Relaxed), 1);
}

#[derive(Debug, Clone)]
enum Step {
    Put(u8, u8),
    Delete(u8),
    DeleteRange(u8, u8),
    Get(u8),
    Scan(u8, u8, bool, usize),
    Savepoint,
    Commit,
    Rollback,
    /// The writes become part of the view, and the next overlay knows what this one did.
    NextRun,
}

fn a_step() -> impl Strategy<Value = Step> {
    let key = 0..12u8;
    prop_oneof![
        4 => (key.clone(), any::<u8>()).prop_map(|(key, value)| Step::Put(key, value)),
        2 => key.clone().prop_map(Step::Delete),
        1 => (key.clone(), key.clone()).prop_map(|(low, high)| Step::DeleteRange(low, high)),
        4 => key.clone().prop_map(Step::Get),
        4 => (key, 0..13u8, any::<bool>(), 1..6usize)
            .prop_map(|(low, high, reverse, rows)| Step::Scan(low, high, reverse, rows)),
        2 => Just(Step::Savepoint),
        1 => Just(Step::Commit),
        1 => Just(Step::Rollback),
        1 => Just(Step::NextRun),
    ]
}

fn key(number: u8) -> Bytes {
    vec![b'a', number].into()
}

/// Returns the result of a scan of `state`.
fn scanned(state: &BTreeMap<Bytes, Bytes>, range: Range<'_>, rows_max: usize) -> Scan {
    let pairs = state.iter().map(|(key, value)| (key.clone(), value.clone()));
    let mut pairs: Pairs =
        pairs.filter(|(k, _)| range.low <= &k[..] && &k[..] < range.high).collect();
    if range.reverse {
        pairs.reverse();
    }
    let done = pairs.len() <= rows_max;
    pairs.truncate(rows_max);
    Scan { pairs, done }
}

proptest! {
    #[test]
    fn an_overlay_reads_as_if_its_writes_were_in_the_state(
        stored in prop::collection::btree_map(0..12u8, any::<u8>(), 0..12),
        steps in prop::collection::vec(a_step(), 0..60),
        page_rows in 1..5usize,
    ) {
        let mut stored: BTreeMap<Bytes, Bytes> =
            stored.into_iter().map(|(number, value)| (key(number), vec![value].into())).collect();
        let view = MapView { pairs: stored.clone(), page_rows };
        let mut overlay = Overlay::new(Arc::new(view));
        let mut states = vec![stored.clone()];
        for step in steps {
            let open = states.len() > 1;
            let state = states.last_mut().unwrap();
            match step {
                Step::Put(number, value) => {
                    overlay.put(key(number), vec![value].into());
                    state.insert(key(number), vec![value].into());
                }
                Step::Delete(number) => {
                    overlay.delete(key(number));
                    state.remove(&key(number));
                }
                Step::DeleteRange(low, high) => {
                    let before = state.len();
                    state.retain(|k, _| !(key(low) <= *k && *k < key(high)));
                    let deleted = delete_range(&mut overlay, &key(low), &key(high)).unwrap();
                    prop_assert_eq!(deleted, (before - state.len()) as u64);
                }
                Step::Get(number) => {
                    let key = key(number);
                    prop_assert_eq!(overlay.get(&key).unwrap(), state.get(&key).cloned());
                    let before = states.iter().rev().nth(1).unwrap_or(&stored);
                    prop_assert_eq!(overlay.before(&key), Ok(before.get(&key).cloned()));
                }
                Step::Scan(low, high, reverse, rows_max) => {
                    let range = Range { low: &key(low), high: &key(high), reverse };
                    let expected = scanned(state, range, rows_max);
                    prop_assert_eq!(overlay.scan(range, rows_max, 1000), Ok(expected));
                }
                Step::NextRun => {
                    stored.clone_from(state);
                    states = vec![stored.clone()];
                    let gaps = overlay.take_gaps();
                    let view = MapView { pairs: stored.clone(), page_rows };
                    overlay = Overlay::with_gaps(Arc::new(view), gaps);
                }
                Step::Savepoint => {
                    overlay.savepoint();
                    let state = state.clone();
                    states.push(state);
                }
                Step::Commit if open => {
                    overlay.commit();
                    let state = states.pop().unwrap();
                    *states.last_mut().unwrap() = state;
                }
                Step::Rollback if open => {
                    overlay.rollback();
                    states.pop();
                }
                Step::Commit | Step::Rollback => {}
            }
        }
        let state = states.pop().unwrap();
        for number in 0..12 {
            prop_assert_eq!(overlay.get(&key(number)).unwrap(), state.get(&key(number)).cloned());
        }
        for reverse in [false, true] {
            let range = Range { low: b"a", high: b"b", reverse };
            prop_assert_eq!(overlay.scan(range, 20, 1000), Ok(scanned(&state, range, 20)));
        }

        let mut result = stored;
        for (key, value) in overlay.into_writes() {
            match value {
                Some(value) => drop(result.insert(key, value)),
                None => drop(result.remove(&key)),
            }
        }
        prop_assert_eq!(result, state);
    }
}
