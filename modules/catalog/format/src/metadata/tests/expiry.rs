//! Tests of the choice of snapshots, branches and tags that expire.

use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use serde_json::{Value, json};

use super::{Commit, NOW, Table, json, orders};
use crate::metadata::{Expiry, FOREVER, Policy};

const POLICY: Policy = Policy { age_ms: 10, keep: 1, ref_age_ms: FOREVER, pause_ms: 100 };

/// Returns a document with snapshots, whose ids are their positions, and these branches and tags.
/// Each snapshot has a parent, a time after [`NOW`] and a summary.
fn document(snapshots: &[(Option<usize>, i64, Value)], refs: Value) -> Vec<u8> {
    let snapshot = |(id, (parent, time, summary)): (usize, &(Option<usize>, i64, Value))| {
        json!({ "snapshot-id": id, "parent-snapshot-id": parent, "timestamp-ms": NOW + time,
            "sequence-number": 0, "manifest-list": "s3://lake/list.avro", "summary": summary })
    };
    let mut table = json(&orders());
    table["snapshots"] = snapshots.iter().enumerate().map(snapshot).collect();
    table["current-snapshot-id"] = refs["main"]["snapshot-id"].clone();
    table["refs"] = refs;
    table.to_string().into_bytes()
}

/// Returns what expires of a branch with one snapshot for each summary, a millisecond apart.
fn of_line(summaries: &[&Value], time: i64) -> Expiry {
    let line = summaries.iter().enumerate();
    let line: Vec<_> = line.map(|(at, &own)| (at.checked_sub(1), at as i64, own.clone())).collect();
    let main = json!({ "main": { "type": "branch", "snapshot-id": line.len() - 1 } });
    Table::parse(&document(&line, main)).unwrap().expiry(&POLICY, NOW + time).unwrap()
}

#[test]
fn a_streaming_writer_can_reach_its_newest_snapshot_from_the_head() {
    let (plain, merge) = (&json!({ "operation": "append" }), &json!({ "operation": "replace" }));
    for name in ["flink.job-id", "kafka.connect.offsets.control.cg", "spark.sql.streaming.queryId"]
    {
        let own = &json!({ "operation": "append", name: "a" });
        let expiry = of_line(&[plain, own, own, plain, plain], 50);
        assert_eq!((expiry.snapshots, expiry.next_ms), (vec![0, 1], Some(NOW + 103)), "{name}");
        assert_eq!(of_line(&[plain, own, own, plain, plain], 103).snapshots, [0, 1, 2, 3]);
        // Maintenance alone never makes a writer count as ended.
        let expiry = of_line(&[own, own, merge, merge], 1_000_000);
        assert_eq!((expiry.snapshots, expiry.next_ms), (vec![0], None), "{name}");
    }
    let [a, b] = ["a", "b"].map(|id| json!({ "operation": "append", "flink.job-id": id }));
    assert_eq!(of_line(&[&a, &a, &b, &b], 50).snapshots, [0]);
}

/// The snapshot of a reference, whether it is a branch, and its three limits.
type Ref = (usize, bool, Option<u32>, Option<i64>, Option<i64>);
type Graph = [(Option<usize>, i64, Value)];

/// Follows the steps of the specification. Young snapshots outside of all branches stay too.
fn specified(all: &Graph, refs: &BTreeMap<String, Ref>, policy: &Policy, now: i64) -> Expiry {
    let (mut expiry, mut kept, mut reached) = (Expiry::default(), BTreeSet::new(), BTreeSet::new());
    for (name, &(head, is_branch, keep, age, ref_age)) in refs {
        if name != "main" && now - all[head].1 > ref_age.unwrap_or(policy.ref_age_ms) {
            expiry.refs.push(name.clone());
            continue;
        }
        let parent = |at: &usize| all[*at].0.filter(|_| is_branch);
        let line: Vec<_> = std::iter::successors(Some(head), parent).collect();
        let stays = |(at, depth): &(&usize, u32)| {
            *depth < keep.unwrap_or(policy.keep)
                || now - all[**at].1 <= age.unwrap_or(policy.age_ms)
        };
        kept.extend(line.iter().zip(0..).take_while(stays).map(|(at, _)| *at));
        reached.extend(line);
    }
    let is_staged = |at: &usize| !reached.contains(at) && now - all[*at].1 <= policy.age_ms;
    let gone = (0..all.len()).filter(|at| !kept.contains(at) && !is_staged(at));
    Expiry { snapshots: gone.map(|at| at as i64).collect(), ..expiry }
}

#[test]
fn random_tables_expire_as_the_specification_says_and_not_before_their_time() {
    let age = || option::of(1..40i64);
    let reference = (0..100usize, any::<bool>(), option::of(1..4u32), age(), age());
    let snapshots = vec((option::weighted(0.9, 0..3usize), 0..30i64), 1..14);
    let cases = (snapshots, vec(reference, 1..5), (0..40i64, 1..4u32, age()), 20..60i64);
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut runner = TestRunner::new_with_rng(ProptestConfig::with_cases(500), random);
    let outcome = runner.run(&cases, |(snapshots, refs, (age_ms, keep, ref_age), now)| {
        let policy = Policy { age_ms, keep, ref_age_ms: ref_age.unwrap_or(FOREVER), pause_ms: 0 };
        let node = |(at, (back, time)): (usize, (Option<usize>, i64))| {
            (back.and_then(|back| at.checked_sub(back + 1)), time, json!({ "operation": "append" }))
        };
        let all: Vec<_> = snapshots.into_iter().enumerate().map(node).collect();
        let named = |(at, (head, is_branch, keep, age, ref_age)): (usize, Ref)| {
            let name = if at == 0 { "main".to_owned() } else { format!("r{at}") };
            let is = is_branch || at == 0;
            (name, (head % all.len(), is, keep.filter(|_| is), age.filter(|_| is), ref_age))
        };
        let refs: BTreeMap<_, _> = refs.into_iter().enumerate().map(named).collect();
        let written = refs.iter().map(|(name, (head, is_branch, keep, age, ref_age))| {
            let kind = if *is_branch { "branch" } else { "tag" };
            let fields = json!({ "snapshot-id": head, "type": kind, "min-snapshots-to-keep": keep,
                "max-snapshot-age-ms": age, "max-ref-age-ms": ref_age });
            (name.clone(), fields)
        });
        let document = document(&all, written.collect());
        let table = Table::parse(&document).unwrap();
        let expiry = table.expiry(&policy, NOW + now).unwrap();
        let wanted = specified(&all, &refs, &policy, now);
        prop_assert_eq!(&Expiry { next_ms: None, ..expiry.clone() }, &wanted);

        let request = expiry.request();
        let new = Commit::parse(request.as_bytes()).unwrap().change(&table, "old", NOW + now);
        let new = new.unwrap().unwrap_or_else(|| table.clone());
        prop_assert_eq!(new.snapshots.len(), all.len() - wanted.snapshots.len());
        prop_assert!(expiry.next_ms.is_none_or(|next_ms| next_ms > NOW + now));
        let before = specified(&all, &refs, &policy, expiry.next_ms.map_or(999, |ms| ms - NOW - 1));
        prop_assert!(before.snapshots.iter().all(|id| wanted.snapshots.contains(id)));
        prop_assert_eq!(before.refs, wanted.refs);
        Ok(())
    });
    outcome.unwrap();
}
