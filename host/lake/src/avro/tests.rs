#![allow(clippy::unwrap_used)]
use super::*;
use crate::testing::{avro, long, manifest_of, text};

fn paths(file: &[u8]) -> anyhow::Result<Vec<[Option<Datum>; 2]>> {
    let mut found = Vec::new();
    read(file, [0, 100], |fields| {
        found.push(fields);
        Ok(())
    })?;
    Ok(found)
}

/// The lengths of the mark after each block, and of the checksum of a block with Snappy.
const SYNC_BYTES: usize = 16;
const SNAPPY_CHECKSUM_BYTES: usize = 4;

#[test]
fn fields_are_found_by_their_ids_and_not_by_their_names() {
    let entries = [(1, "s3://b/ä".to_owned()), (2, String::new())];
    let wanted =
        entries.clone().map(|(state, path)| [Datum::Int(state), Datum::Text(path)].map(Some));
    assert_eq!(paths(&manifest_of(&entries)).unwrap(), wanted);
    assert!(paths(&manifest_of(&[])).unwrap().is_empty());
}

#[test]
fn all_usual_compressions_are_read() {
    let schema = r#"{"type": "record", "name": "r", "fields": [
        {"name": "a", "type": "string", "field-id": 100}]}"#;
    let long = "a long path ".repeat(500);
    for codec in ["null", "deflate", "snappy", "zstandard"] {
        let file = avro(schema, codec, &[text(&long), text("")]);
        let found = paths(&file).unwrap_or_else(|error| panic!("{codec}: {error:#}"));
        let wanted = [long.clone(), String::new()].map(|path| [None, Some(Datum::Text(path))]);
        assert_eq!(found, wanted, "{codec}");
    }
    assert!(paths(&avro(schema, "xz", &[text("a")])).is_err());
}

#[test]
fn a_named_type_may_be_used_again() {
    let schema = r#"{"type": "record", "name": "a.r", "fields": [
        {"name": "x", "type": {"type": "enum", "name": "e", "symbols": ["A"]}},
        {"name": "y", "type": ["null", "e"]},
        {"name": "z", "type": {"type": "map", "values": "a.e"}},
        {"name": "p", "type": "string", "field-id": 100}]}"#;
    let record = [long(0), long(1), long(0), long(1), text("k"), long(0), long(0), text("p")];
    let found = paths(&avro(schema, "null", &[record.concat()])).unwrap();
    assert_eq!(found, [[None, Some(Datum::Text("p".to_owned()))]]);
}

#[test]
fn a_torn_or_changed_file_is_an_error_or_has_other_values() {
    let file = manifest_of(&[(1, "s3://b/x".to_owned()), (1, "s3://b/y".to_owned())]);
    let wanted = paths(&file).unwrap();
    for end in 0..file.len() {
        // The file may end between two blocks.
        let found = paths(&file[..end]).unwrap_or_default();
        assert!(found.len() < wanted.len() && wanted.starts_with(&found), "{end}");
    }
    for at in 0..file.len() {
        for change in [1, 0x80, 0xff] {
            let mut file = file.clone();
            file[at] ^= change;
            let _ = paths(&file);
        }
    }
}

#[test]
fn a_small_file_cannot_have_endlessly_many_values() {
    let empty = r#"{"type": "record", "name": "r", "fields": []}"#;
    let nulls = r#"{"type": "array", "items": "null"}"#;
    let record = [long(i64::MAX), long(0)].concat();
    assert!(paths(&avro(nulls, "null", &[record])).is_err());
    let nested = r#"{"type": "record", "name": "r", "fields": [{"name": "r", "type": "r"}]}"#;
    assert!(paths(&avro(nested, "null", &[Vec::new()])).is_err());
    let mut many = avro(empty, "null", &[]);
    let sync = many[many.len() - SYNC_BYTES..].to_vec();
    many.extend([long(i64::MAX), long(0), sync].concat());
    assert!(paths(&many).is_err());
}

/// A record with one text, which is skipped.
const SKIPPED: &str =
    r#"{"type": "record", "name": "r", "fields": [{"name": "a", "type": "bytes"}]}"#;

fn error(file: &[u8]) -> String {
    format!("{:#}", paths(file).unwrap_err())
}

#[test]
fn the_size_without_compression_is_limited_for_the_whole_file() {
    let zeros = text(&"\0".repeat(100_000));
    assert_eq!(paths(&avro(SKIPPED, "zstandard", &[zeros])).unwrap().len(), 1);
    // A frame of Zstandard with a window of 128 KiB: a block with the length of the text, then
    // blocks that each repeat one byte 128 Ki times.
    let length = long(20 << 17);
    let head = [0x28, 0xb5, 0x2f, 0xfd, 0, 0x38, u8::try_from(length.len() << 3).unwrap(), 0, 0];
    let frame = [&head[..], &length, &[2, 0, 0x10, 0].repeat(19), &[3, 0, 0x10, 0]].concat();
    let bomb = |blocks| {
        // The blanks make the file so large that one block is within the limit.
        let mut file = avro(&format!("{SKIPPED}{:3000}", ""), "zstandard", &[]);
        let sync = file[file.len() - SYNC_BYTES..].to_vec();
        let size = long(i64::try_from(frame.len()).unwrap());
        file.extend([long(1), size, frame.clone(), sync].concat().repeat(blocks));
        file
    };
    assert_eq!(paths(&bomb(1)).unwrap().len(), 1);
    assert!(error(&bomb(2)).contains("too large"));
}

#[test]
fn hostile_lengths_and_depths_are_errors() {
    for (record, wanted) in [
        (long(i64::MAX), "too large"),
        (long(-1), "negative"),
        (long(100), "torn"),
        ([vec![0x80; 9], vec![2]].concat(), "64 bits"),
    ] {
        assert!(error(&avro(SKIPPED, "null", &[record])).contains(wanted), "{wanted}");
    }
    let deep = format!("{}\"int\"{}", "[".repeat(100), "]".repeat(100));
    let named = SKIPPED.replace("\"r\"", &format!("\"{}\"", "r".repeat(2000)));
    let large = format!("{SKIPPED}{}", " ".repeat(1 << 20));
    for schema in [deep, "[".repeat(100_000), named, large] {
        assert!(paths(&avro(&schema, "null", &[])).is_err());
    }
    let twice = r#"{"type": "record", "name": "r", "fields": [
        {"name": "a", "type": "string", "field-id": 100},
        {"name": "b", "type": "string", "field-id": 100}]}"#;
    assert!(error(&avro(twice, "null", &[[text("a"), text("b")].concat()])).contains("same id"));
}

#[test]
fn a_list_cannot_hide_values_behind_its_items() {
    let list = [long(-1), long(3), long(7), long(0), long(7), long(0)].concat();
    let file = avro(r#"{"type": "array", "items": "int"}"#, "null", &[list]);
    assert!(error(&file).contains("another length"));
}

#[test]
fn a_changed_block_of_snappy_is_noticed() {
    let mut file = avro(SKIPPED, "snappy", &[text("a path")]);
    let last = file.len() - SYNC_BYTES - SNAPPY_CHECKSUM_BYTES - 1;
    file[last] ^= 1;
    assert!(error(&file).contains("checksum"));
}
