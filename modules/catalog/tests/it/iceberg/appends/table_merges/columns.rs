//! The properties of one side that name columns which the other side has changed.

use super::*;
use crate::iceberg::client::to_schema;

const MAPPING: &str = "schema.name-mapping.default";
const METRICS: &str = "write.metadata.metrics.column.";

fn field(id: i64, name: &str, kind: Value) -> Value {
    json!({ "id": id, "name": name, "type": kind, "required": false })
}

impl Lake {
    /// Gives the table the column `id`, and these.
    fn set_columns(&mut self, further: &[Value]) {
        let mut schema = new_table("")["schema"].take();
        schema["fields"].as_array_mut().unwrap().splice(1.., further.iter().cloned());
        self.post(&json!({ "updates": to_schema(&schema) }));
    }
}

#[test]
fn the_properties_of_one_side_follow_the_columns_of_the_other() {
    let text = || json!("string");
    let place = |fields: &[Value]| field(3, "place", json!({ "type": "struct", "fields": fields }));
    let mapped = |id: i64, names: &[&str]| json!({ "field-id": id, "names": names });
    let nested = |fields: &[Value]| json!({ "field-id": 3, "names": ["place"], "fields": fields });
    for [one, other] in [[Lake::main, Lake::dev], [Lake::dev, Lake::main]] {
        let mut lake = Lake::new(2, false);
        lake.set_columns(&[field(2, "name", text()), place(&[field(4, "city", text())])]);
        lake.insert(1);
        lake.run(CREATE);
        let inner = place(&[field(4, "city", text()), field(5, "zip", text())]);
        one(&mut lake).set_columns(&[field(2, "title", text()), inner, field(6, "amount", text())]);
        let mapping =
            json!([mapped(1, &["id"]), mapped(2, &["name"]), nested(&[mapped(4, &["city"])])]);
        other(&mut lake).post(&set(json!({
            MAPPING: mapping.to_string(),
            format!("{METRICS}name"): "full",
            "write.orc.bloom.filter.columns": "id,name",
        })));
        lake.merge(MERGE);
        let properties = lake.metadata()["properties"].take();
        let wanted = json!([
            mapped(1, &["id"]),
            mapped(2, &["name", "title"]),
            nested(&[mapped(4, &["city"]), mapped(5, &["zip"])]),
            mapped(6, &["amount"]),
        ]);
        assert_eq!(properties[MAPPING].as_str().unwrap().parse::<Value>().unwrap(), wanted);
        assert_eq!(properties[format!("{METRICS}title")], "full");
        assert_eq!(properties[format!("{METRICS}name")], Value::Null);
        assert_eq!(properties["write.orc.bloom.filter.columns"], "id,title");
    }
}

#[test]
fn a_name_that_adopted_files_have_for_another_column_is_a_conflict() {
    let mut lake = Lake::branched(2);
    lake.dev().set_columns(&[field(3, "name", json!("long"))]);
    let mapping = json!([{ "field-id": 2, "names": ["name"] }]).to_string();
    lake.main().post(&set(json!({ MAPPING: mapping })));
    lake.assert_refused(MERGE, "files without field ids");
}
