//! Documents that other programs have written.

use std::io::Write as _;

use super::*;
use crate::metadata::plain;

/// A document of version 1, from before there were lists of schemas and specs.
const OLD: &str = r#"{"format-version": 1, "location": "s3://lake/old/", "last-updated-ms": 1600000000000,
    "last-column-id": 2,
    "schema": {"type": "struct", "fields": [
        {"id": 1, "name": "id", "required": true, "type": "long"},
        {"id": 2, "name": "day", "required": false, "type": "date"}]},
    "partition-spec": [{"name": "day", "transform": "identity", "source-id": 2}],
    "properties": {}, "current-snapshot-id": 3051729675574597004,
    "snapshots": [{"snapshot-id": 3051729675574597004, "timestamp-ms": 1515100955770,
                   "summary": {"operation": "append"}, "manifests": ["s3://lake/m0.avro"]}]}"#;

/// A document as Iceberg's Java library writes it, with fields that do not exist yet.
const JAVA: &str = r#"{"format-version":2,"table-uuid":"9c12d441-03fe-4693-9a96-a0705ddf69c1",
    "location":"s3://lake/java","last-sequence-number":34,"last-updated-ms":1602638573590,
    "last-column-id":3,"current-schema-id":1,
    "schemas":[{"type":"struct","schema-id":0,"fields":[{"id":1,"name":"x","required":true,"type":"long"}]},
        {"type":"struct","schema-id":1,"identifier-field-ids":[1,2],"fields":[
            {"id":1,"name":"x","required":true,"type":"long"},
            {"id":2,"name":"y","required":true,"type":"long","doc":"comment","colour":"red"},
            {"id":3,"name":"z","required":true,"type":"long"}]}],
    "default-spec-id":0,"partition-specs":[{"spec-id":0,"fields":[
        {"name":"x","transform":"identity","source-id":1,"field-id":1000}]}],
    "last-partition-id":1000,"default-sort-order-id":3,"sort-orders":[{"order-id":3,"fields":[
        {"transform":"identity","source-id":2,"direction":"asc","null-order":"nulls-first"},
        {"transform":"bucket[4]","source-id":3,"direction":"desc","null-order":"nulls-last"}]}],
    "properties":{"read.split.target.size":"134217728"},"current-snapshot-id":3055729675574597004,
    "refs":{"main":{"snapshot-id":3055729675574597004,"type":"branch","mood":"good"},
        "test":{"snapshot-id":3051729675574597004,"type":"tag","max-ref-age-ms":10000000}},
    "snapshots":[{"snapshot-id":3051729675574597004,"timestamp-ms":1515100955770,"sequence-number":0,
            "summary":{"operation":"append"},"manifest-list":"s3://a/b/1.avro","weight":9007199254740993},
        {"snapshot-id":3055729675574597004,"parent-snapshot-id":3051729675574597004,
            "timestamp-ms":1555100955770,"sequence-number":1,"summary":{"operation":"append"},
            "manifest-list":"s3://a/b/2.avro","schema-id":1}],
    "statistics":[],"partition-statistics":[],
    "snapshot-log":[{"timestamp-ms":1515100955770,"snapshot-id":3051729675574597004},
        {"timestamp-ms":1555100955770,"snapshot-id":3055729675574597004}],
    "metadata-log":[{"timestamp-ms":1515100,"metadata-file":"s3://lake/v1.json"}],
    "flavour":{"of":"the future"}}"#;

/// A document as PyIceberg writes it.
const PYTHON: &str = r#"{"location":"file:///tmp/lake/py","table-uuid":"b30e7b73-2a57-4c6f-93c0-6a1c9d6e5a0f",
    "last-updated-ms":1700000000000,"last-column-id":2,"schemas":[{"type":"struct","fields":[
        {"id":1,"name":"city","type":"string","required":false},
        {"id":2,"name":"at","type":{"type":"list","element-id":3,"element":"double","element-required":false},"required":false}
        ],"schema-id":0,"identifier-field-ids":[]}],"current-schema-id":0,
    "partition-specs":[{"spec-id":0,"fields":[]}],"default-spec-id":0,"last-partition-id":999,
    "properties":{},"current-snapshot-id":7,"snapshots":[{"snapshot-id":7,"sequence-number":1,
        "timestamp-ms":1700000000000,"manifest-list":"file:///tmp/lake/py/metadata/snap-7.avro",
        "summary":{"operation":"append","added-records":"4"},"schema-id":0}],
    "snapshot-log":[{"snapshot-id":7,"timestamp-ms":1700000000000}],"metadata-log":[],
    "sort-orders":[{"order-id":0,"fields":[]}],"default-sort-order-id":0,
    "refs":{"main":{"snapshot-id":7,"type":"branch"}},"statistics":[],"partition-statistics":[],
    "format-version":2,"last-sequence-number":1}"#;

#[test]
fn documents_of_other_programs_pass_and_come_back_with_the_same_content() {
    for document in [JAVA, PYTHON] {
        let table = Table::parse(document.as_bytes()).unwrap();
        table.check().unwrap();
        assert_eq!(json(&table.to_json().unwrap()), json(document.as_bytes()));
    }
}

#[test]
fn the_current_snapshot_is_never_left_out() {
    let document = JAVA.replace(
        r#""main":{"snapshot-id":3055729675574597004,"type":"branch","mood":"good"},"#,
        "",
    );
    let table = Table::parse(document.as_bytes()).unwrap();
    table.check().unwrap();
    assert_eq!(table.without_history().snapshots.len(), 2);
}

#[test]
fn a_change_keeps_unknown_fields_and_exact_integers() {
    let changed = change(JAVA.as_bytes(), r#"{"action": "set-properties", "updates": {"a": "b"}}"#);
    let text = String::from_utf8(changed.clone()).unwrap();
    assert!(text.contains(r#""weight":9007199254740993"#), "beyond 2^53");
    let (mut found, mut wanted) = (json(&changed), json(JAVA.as_bytes()));
    wanted["properties"]["a"] = "b".into();
    wanted["last-updated-ms"] = 1_602_638_574_590_i64.into();
    let entry = serde_json::json!({"timestamp-ms": 1_602_638_573_590_i64, "metadata-file": "s3://lake/old.json"});
    wanted["metadata-log"].as_array_mut().unwrap().push(entry);
    assert_eq!(found["refs"].take(), wanted["refs"].take());
    assert_eq!(found, wanted);
}

#[test]
fn an_old_document_gets_the_lists_that_it_lacks() {
    let table = Table::parse(OLD.as_bytes()).unwrap();
    table.check().unwrap();
    assert_eq!((table.uuid.as_deref(), table.location.as_str()), (None, "s3://lake/old"));
    assert_eq!(table.refs["main"].snapshot_id, 3_051_729_675_574_597_004);
    let found = json(&table.to_json().unwrap());
    assert_eq!(
        (&found["schemas"][0]["schema-id"], &found["current-schema-id"]),
        (&0.into(), &0.into())
    );
    assert_eq!(found["partition-specs"][0]["fields"][0]["field-id"], 1000);
    assert_eq!(
        (&found["last-partition-id"], &found["default-sort-order-id"]),
        (&1000.into(), &0.into())
    );

    let upgrade = r#"{"action": "upgrade-format-version", "format-version": 2}"#;
    assert_eq!(refusal(OLD.as_bytes(), upgrade), "UUID is required in format v2");
    let upgrade = format!(r#"{{"action": "assign-uuid", "uuid": "{UUID}"}}, {upgrade}"#);
    let found = json(&change(OLD.as_bytes(), &upgrade));
    assert_eq!((&found["last-sequence-number"], found.get("schema")), (&0.into(), None));
}

#[test]
fn damaged_documents_are_refused_with_the_reason() {
    let refusals = [
        ("\"format-version\":2", "\"format-version\":4", "Cannot read unsupported version 4"),
        ("\"format-version\":2", "\"format-version\":2.0", "Cannot parse field format-version"),
        ("\"last-partition-id\":1000,", "", "last-partition-id must exist in format v2"),
        ("\"schemas\"", "\"schemata\"", "schemas must exist in format v2"),
        ("\"partition-specs\"", "\"specs\"", "partition-specs must exist in format v2"),
        ("\"sort-orders\"", "\"orders\"", "sort-orders must exist in format v2"),
        (
            "\"current-schema-id\":1",
            "\"current-schema-id\":2",
            "Cannot find schema with current-schema-id=2 from schemas",
        ),
        ("\"default-spec-id\":0", "\"default-spec-id\":5", "Cannot find partition spec with id 5"),
        (
            "\"default-sort-order-id\":3",
            "\"default-sort-order-id\":5",
            "Cannot find sort order with id 5",
        ),
        (
            "\"last-sequence-number\":34",
            "\"last-sequence-number\":0",
            "greater than last sequence number 0",
        ),
        (
            "\"current-snapshot-id\":3055729675574597004",
            "\"current-snapshot-id\":3051729675574597004",
            "does not match main branch",
        ),
        (
            "\"current-snapshot-id\":3055729675574597004",
            "\"current-snapshot-id\":-1",
            "but main branch exists",
        ),
        (
            "\"test\":{\"snapshot-id\":3051729675574597004",
            "\"test\":{\"snapshot-id\":1",
            "Snapshot 1 for reference test",
        ),
        ("\"flavour\"", "\"format-version\"", "duplicate field format-version"),
    ];
    for (old, new, reason) in refusals {
        let document = JAVA.replacen(old, new, 1);
        let outcome = Table::parse(document.as_bytes()).and_then(|table| table.check());
        let error = outcome.unwrap_err();
        assert!(error.message().contains(reason), "{reason}: {error}");
    }
}

#[test]
fn compressed_documents_are_read_up_to_a_limit() {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(JAVA.as_bytes()).unwrap();
    let file = writer.finish().unwrap();

    assert_eq!(plain(&file, JAVA.len()).unwrap(), JAVA.as_bytes());
    assert_eq!(
        plain(JAVA.as_bytes(), 0).unwrap(),
        JAVA.as_bytes(),
        "the limit is for compressed ones"
    );
    let error = plain(&file, JAVA.len() - 1).unwrap_err();
    assert!(error.message().contains("longer than"), "{error}");
    let error = plain(&file[..file.len() - 9], JAVA.len()).unwrap_err();
    assert!(error.message().starts_with("Cannot decompress metadata"), "{error}");
}
