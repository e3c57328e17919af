//! Tests of UUIDs, wide numbers and arrays as keys, fields and arguments.

use std::collections::BTreeSet;

use quorate_guest::api::Shape;
use quorate_guest::layout::Node;
use quorate_guest::testing::{Harness, json};
use quorate_guest::*;

#[derive(Debug, Clone, Copy, PartialEq, Data, Codec, Key)]
struct Customer(Uuid);

#[derive(Debug, Clone, PartialEq, Data, Codec)]
struct Order {
    customer: Customer,
    replaces: Option<Uuid>,
}

#[service]
mod shop {
    use super::*;

    #[index(customer)]
    const BY_CUSTOMER: Index<Uuid, Order, Customer> = Index::new(2);
    #[table(id)]
    const ORDERS: IndexedTable<Uuid, Order> = IndexedTable::new(1, &[&BY_CUSTOMER]);
    #[table(hash, serial)]
    const PARTS: Table<([u8; 2], u128), u128> = Table::new(3);

    #[command]
    fn order(
        context: &Context,
        store: &mut dyn WriteStore,
        customer: Customer,
        count: u32,
    ) -> Vec<Uuid> {
        let ids: Vec<_> = (0..count).map(|number| context.uuid(number)).collect();
        ids.iter().for_each(|id| ORDERS.put(store, id, &Order { customer, replaces: None }));
        ids
    }

    #[query]
    fn get(store: &dyn ReadStore, id: Uuid) -> Option<Order> {
        ORDERS.get(store, &id)
    }

    #[command]
    fn add_part(store: &mut dyn WriteStore, serial: u128) -> u128 {
        PARTS.put(store, &(*b"ab", serial), &serial);
        serial
    }
}

type Shop = Harness<shop::Module>;

/// Their bytes differ as the cases of a letter do.
const ANN: &str = "41000000-0000-4000-8000-00000000000a";
const BOB: &str = "61000000-0000-4000-8000-00000000000a";

fn order(shop: &mut Shop, customer: &str, count: u32) -> Vec<String> {
    let ids = shop.call("order", json!({"customer": customer, "count": count})).unwrap();
    serde_json::from_value(ids).unwrap()
}

/// Returns the rows that a table gives the host for some conditions, before the host filters them.
fn read(shop: &Shop, table: &str, conditions: &[(u32, Operator, Value)]) -> Vec<Vec<Value>> {
    let constraint = |(column, operator, value)| Constraint { column, operator, value };
    let constraints: Vec<_> = conditions.iter().cloned().map(constraint).collect();
    let relations = shop::Module::describe().relations;
    let relation = relations.iter().find(|it| it.name.name == table).unwrap();
    shop.rows(&relation.name.to_string(), &constraints).unwrap()
}

#[test]
fn commands_make_distinct_uuids_of_version_4_and_the_same_ones_in_a_replay() {
    let mut shop = Shop::new();
    let ids = [order(&mut shop, ANN, 50), order(&mut shop, ANN, 50)].concat();
    assert_eq!(BTreeSet::from_iter(&ids).len(), 100);
    assert!(ids.iter().all(|id| Uuid::try_parse(id).unwrap().get_version_num() == 4), "{ids:?}");
    shop.assert_replays();
}

#[test]
fn clients_see_a_uuid_as_text_and_may_write_it_in_any_case() {
    let mut shop = Shop::new();
    let id = order(&mut shop, &ANN.to_uppercase(), 1).remove(0);
    let found = shop.call("get", json!({"id": id})).unwrap();
    assert_eq!(found, json!({"customer": ANN, "replaces": null}));
    let Body::Rows(found) = shop.text(&format!("CALL get('{id}')")).unwrap().body else { panic!() };
    assert_eq!(found.rows, [[ANN.into(), Value::Null]]);
    assert_eq!(read(&shop, "orders", &[]), [[id.into(), ANN.into(), Value::Null]]);
    for wrong in [json!(ANN.replace('-', "")), json!(ANN.replace('a', "x")), json!(7)] {
        let failure = shop.call("get", json!({"id": wrong})).unwrap_err();
        assert!(failure.message.starts_with("the argument 'id' must be a UUID"), "{failure}");
    }
    let api = shop::Module::api().unwrap();
    assert_eq!(api.call("get").unwrap().arguments[0].shape, Shape::Text);
}

#[test]
fn a_condition_on_a_uuid_reads_only_the_matching_rows() {
    let mut shop = Shop::new();
    let mut ids = [order(&mut shop, ANN, 7), order(&mut shop, BOB, 3)].concat();
    ids.sort();
    let found = |column, operator, text: &str| {
        let rows = read(&shop, "orders", &[(column, operator, text.into())]);
        Vec::from_iter(rows.into_iter().map(|mut row| row.remove(0)))
    };
    let texts = |ids: &[String]| Vec::from_iter(ids.iter().cloned().map(Value::Text));
    assert_eq!(found(0, Operator::Eq, &ids[4].to_uppercase()), texts(&ids[4..5]));
    assert_eq!(found(0, Operator::Gt, &ids[4]), texts(&ids[5..]));
    assert_eq!(found(0, Operator::Gt, "8"), texts(&ids), "the host compares other texts");
    assert_eq!([ANN, BOB].map(|customer| found(1, Operator::Eq, customer).len()), [7, 3]);
}

#[test]
fn a_wide_number_is_a_text_whose_order_is_left_to_the_host() {
    let mut shop = Shop::new();
    for serial in [9, 10, u128::MAX].map(|number| number.to_string()) {
        assert_eq!(shop.call("add_part", json!({"serial": serial})).unwrap(), json!(serial));
    }
    assert!(shop.call("add_part", json!({"serial": "09"})).is_err());
    let hash = Value::Bytes(b"ab".to_vec());
    let parts = |operator| {
        read(&shop, "parts", &[(0, Operator::Eq, hash.clone()), (1, operator, "10".into())])
    };
    assert_eq!(parts(Operator::Eq), [[hash.clone(), "10".into(), "10".into()]]);
    assert_eq!(parts(Operator::Gt).len(), 3, "as a text, 9 is above 10");
}

#[test]
fn the_layout_knows_the_bytes_of_each_kind_of_id() {
    let nodes = shop::Module::api().unwrap().layout.unwrap().nodes;
    assert!(!nodes.iter().any(|node| matches!(node, Node::Unknown(_))), "{nodes:?}");
    for key in ["Uuid", "u128", "[u8;2]"] {
        assert!(nodes.contains(&Node::Key(key.to_owned())), "{key}");
    }
    assert!(nodes.contains(&Node::Array { bytes: 16 }));
    assert_eq!(Uuid::from_u128(0x0102).pack(), [&[0; 14][..], &[1, 2]].concat());
    assert_eq!(0x0102u128.pack(), Uuid::from_u128(0x0102).pack());
}
