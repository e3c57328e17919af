#![allow(clippy::unwrap_used)]
use super::*;

const SYNC: [u8; 16] = [7; 16];

fn entries(file: &[u8], budget: &mut Budget) -> anyhow::Result<Vec<Entry>> {
    let mut found = Vec::new();
    read(file, budget, |entry| {
        found.push(entry.clone());
        Ok(())
    })?;
    Ok(found)
}

fn all(file: &[u8]) -> Vec<Entry> {
    entries(file, &mut Budget::small(1 << 20)).unwrap()
}

fn entry(format: u8, number: i64) -> Entry {
    let later = |value: i64| (format > 1).then_some(value);
    let encoded = vec![1, 2, 0, 2, 2, b'a', 0];
    Entry {
        path: format!("s3://b/ä/{number}.avro"),
        bytes: Some(4000),
        spec: Some(1),
        content: later(0),
        sequence: later(number),
        min_sequence: later(number - 1),
        snapshot: Some(i64::MAX - number),
        files: [Some(1), Some(2), later(3)],
        rows: [Some(4), Some(5), later(6)],
        first_row_id: (format > 2).then_some(number * 9),
        partitions: match number % 3 {
            0 => Partitions::default(),
            1 => Partitions { count: Some(1), encoded },
            _ => Partitions { count: Some(0), encoded: Vec::new() },
        },
        is_foreign: false,
    }
}

/// Returns a file with one record, whose fields are given as JSON.
fn file(fields: &str, record: &[u8]) -> Vec<u8> {
    let schema = format!(r#"{{"type":"record","name":"r","fields":[{fields}]}}"#);
    [output::header(&schema, &[], &SYNC), output::block(1, record, &SYNC).unwrap()].concat()
}

#[test]
fn each_list_has_its_new_entries_and_then_those_of_the_one_before() {
    for format in 1..=3 {
        let (mut writer, mut wanted) = (Writer::new(format, SYNC), Vec::new());
        assert_eq!(all(&writer.list(&[]).unwrap()), []);
        for number in 1..=4 {
            writer.add(&entry(format, number)).unwrap();
            wanted.insert(0, entry(format, number));
            let list = writer.list(&[("snapshot-id", number.to_string())]).unwrap();
            assert_eq!(all(&list), wanted, "format {format}");
        }
    }
}

#[test]
fn an_entry_that_would_lose_or_lack_a_value_is_not_written() {
    for (format, entry) in [
        (1, entry(2, 5)),
        (2, entry(3, 5)),
        (2, entry(1, 5)),
        (2, Entry { is_foreign: true, ..entry(2, 5) }),
        (2, Entry { spec: Some(1 << 40), ..entry(2, 5) }),
    ] {
        let mut writer = Writer::new(format, SYNC);
        assert!(writer.add(&entry).is_err(), "{entry:?}");
        assert_eq!(all(&writer.list(&[]).unwrap()), []);
    }
}

#[test]
fn summaries_of_partitions_are_read_by_ids_in_any_order() {
    let fields = r#"{"name":"a","field-id":507,"type":{"type":"array","items":{"type":"record",
        "name":"s","fields":[{"name":"b","field-id":510,"type":["bytes","null"]},
        {"name":"c","field-id":518,"type":"boolean"},{"name":"d","field-id":509,"type":"boolean"}]}}},
        {"name":"e","field-id":500,"type":"string"}"#;
    let found = all(&file(fields, &[1, 10, 0, 2, b'a', 0, 1, 0, 2, b'p']));
    let partitions = entry(2, 1).partitions;
    assert_eq!(found, [Entry { path: "p".into(), partitions, ..Entry::default() }]);
}

#[test]
fn a_key_or_an_unknown_value_makes_an_entry_foreign() {
    let is_foreign = |id: i64, value: &[u8]| {
        let fields = format!(
            r#"{{"name":"p","field-id":500,"type":"string"}},
            {{"name":"k","field-id":{id},"type":["null","bytes"]}}"#
        );
        all(&file(&fields, &[&[2, b'p'], value].concat()))[0].is_foreign
    };
    assert!(is_foreign(519, &[2, 2, 9]) && is_foreign(600, &[2, 0]) && is_foreign(512, &[2, 0]));
    assert!(!is_foreign(519, &[2, 0]) && !is_foreign(519, &[0]) && !is_foreign(600, &[0]));
}

#[test]
fn several_files_share_a_budget() {
    let mut writer = Writer::new(2, SYNC);
    (0..100).for_each(|number| writer.add(&entry(2, number)).unwrap());
    let list = writer.list(&[]).unwrap();
    let mut budget = Budget::small(writer.plain_bytes() as u64 * 5 / 2);
    let results = [(); 4].map(|()| entries(&list, &mut budget).is_ok());
    assert_eq!(results, [true, true, false, false]);
}

#[test]
fn endless_summaries_and_changed_bytes_cause_no_panic() {
    let fields = r#"{"name":"a","field-id":507,"type":{"type":"array","items":"null"}}"#;
    let mut endless = Vec::new();
    output::long(&mut endless, i64::MAX);
    assert!(entries(&file(fields, &endless), &mut Budget::small(1 << 20)).is_err());
    let mut writer = Writer::new(3, SYNC);
    (0..3).for_each(|number| writer.add(&entry(3, number)).unwrap());
    let list = writer.list(&[]).unwrap();
    for at in 0..list.len() {
        let mut changed = list.clone();
        changed[at] ^= 0x55;
        let _ = entries(&changed, &mut Budget::small(1 << 20));
        assert!(entries(&list[..at], &mut Budget::small(1 << 20)).unwrap_or_default().is_empty());
    }
}
