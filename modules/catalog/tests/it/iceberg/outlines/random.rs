//! Random histories, in which each request is evaluated with the outline and without it.

use catalog_format::metadata::Table;
use catalog_format::metadata::outline::has_digest;
use catalog_format::random::Random;
use quorate_guest::{Evaluation, Request};
use serde_json::{Value, json};

use super::super::client::{ORDERS, reference, request};
use super::{
    MAINTAIN, RETAIN, comparable, document, id, orders, outline, schema, slowly, snapshot,
    statistics, with_history,
};

const SEEDS: u8 = 8;
const STEPS: usize = 120;

/// Makes up requests.
struct Dice {
    random: Random,
    /// The number of the last snapshot.
    number: i64,
}

impl Dice {
    fn below(&mut self, end: usize) -> usize {
        let [a, b, ..] = self.random.bytes();
        usize::from(u16::from_be_bytes([a, b])) % end
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// Returns an old, a new or any snapshot of the table, or one that it lacks.
    fn snapshot(&mut self, table: &Table<'_>) -> i64 {
        let count = table.snapshots.len();
        let places = [self.below(3), count - 1 - self.below(6), self.below(count + 9)];
        table.snapshots.get(self.pick(&places)).map_or(id(0), |one| one.id)
    }

    fn append(&mut self, table: &Table<'_>) -> Vec<Value> {
        let branch = self.pick(&["main", "main", "main", "audit"]);
        let mut parent = table.refs.get(branch).map(|head| head.snapshot_id);
        let mut updates = Vec::new();
        for _ in 0..self.pick(&[1, 1, 1, 2]) {
            self.number += 1;
            let mut new = snapshot(self.number, parent);
            new["schema-id"] = table.current_schema_id.into();
            match self.below(30) {
                0 => new["snapshot-id"] = self.snapshot(table).into(),
                1 => new["parent-snapshot-id"] = self.snapshot(table).into(),
                2 => new["schema-id"] = self.below(9).into(),
                // The parent of the oldest snapshot has expired.
                3 => new["snapshot-id"] = (table.snapshots[0].id - id(1) + id(0)).into(),
                _ => {}
            }
            let id = new["snapshot-id"].as_i64().unwrap();
            updates.push(json!({ "action": "add-snapshot", "snapshot": new }));
            updates.extend((self.below(9) > 0).then(|| reference("branch", branch, id)));
            let described = json!({ "action": "set-statistics", "statistics": statistics(id) });
            updates.extend((self.below(3) == 0).then_some(described));
            parent = Some(id);
        }
        updates
    }

    fn updates(&mut self, table: &Table<'_>) -> Vec<Value> {
        let (any, name) = (self.snapshot(table), self.pick(&["audit", "v1", "v2", "main"]));
        let small = self.below(9);
        let one = match self.below(36) {
            0..=13 => return self.append(table),
            14..=18 => {
                let oldest = table.snapshots.iter().take(1 + self.below(3)).map(|one| one.id);
                json!({ "action": "remove-snapshots", "snapshot-ids": oldest.collect::<Vec<_>>() })
            }
            19 if table.snapshots.len() > 50 && small < 3 => {
                json!({ "action": "remove-snapshots", "snapshot-ids": [any] })
            }
            20 | 21 => reference(if name.starts_with('v') { "tag" } else { "branch" }, name, any),
            22 => json!({ "action": "remove-snapshot-ref", "ref-name": name }),
            23 => json!({ "action": "set-statistics", "statistics": statistics(any) }),
            24 => json!({ "action": "remove-statistics", "snapshot-id": any }),
            25 => {
                json!({ "action": "set-partition-statistics", "partition-statistics": statistics(any) })
            }
            26 => json!({ "action": "remove-partition-statistics", "snapshot-id": any }),
            27 | 28 => {
                let columns = self.pick(&[i64::from(table.last_column_id) + 1, 5 + small as i64]);
                let add = json!({ "action": "add-schema", "schema": schema(0, columns) });
                return vec![add, json!({ "action": "set-current-schema", "schema-id": -1 })];
            }
            29 => json!({ "action": "set-current-schema", "schema-id": small }),
            30 => json!({ "action": "remove-schemas", "schema-ids": [small] }),
            31 => {
                let transform = format!("bucket[{}]", small + 1);
                let field = json!({ "source-id": 1, "name": "part", "transform": transform });
                let add = json!({ "action": "add-spec", "spec": { "fields": [field] } });
                return vec![add, json!({ "action": "set-default-spec", "spec-id": -1 })];
            }
            32 => match small {
                0 => json!({ "action": "upgrade-format-version", "format-version": 3 }),
                1 | 2 => json!({ "action": "remove-partition-specs", "spec-ids": [0] }),
                3 | 4 => json!({ "action": "remove-encryption-key", "key-id": "k" }),
                5 | 6 => {
                    let key = json!({ "key-id": "k", "encrypted-key-metadata": "AAAA" });
                    json!({ "action": "add-encryption-key", "encryption-key": key })
                }
                _ => json!({ "action": "remove-properties", "removals": ["owner"] }),
            },
            _ => json!({ "action": "set-properties", "updates": { "owner": small.to_string() } }),
        };
        vec![one]
    }

    fn commit(&mut self, table: &Table<'_>) -> Value {
        let mut updates = self.updates(table);
        if self.below(3) == 0 {
            updates.extend(self.updates(table));
        }
        let head = if self.below(12) == 0 { Some(id(1)) } else { table.current_snapshot_id };
        let main = json!({ "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": head });
        json!({ "requirements": Vec::from_iter((self.below(4) > 0).then_some(main)), "updates": updates })
    }

    fn statement(&mut self) -> String {
        let (one, other) = (2 + self.below(14), 2 + self.below(14));
        let action = match self.below(4) {
            0 => format!("RENAME COLUMN c{one} TO d{other}"),
            1 => format!("DROP COLUMN c{one}"),
            2 => format!("ADD COLUMN C{one} INT"),
            _ => format!("ADD COLUMN d{one} INT"),
        };
        format!("ALTER TABLE lake.shop.orders {action}")
    }
}

#[test]
fn a_request_has_the_same_result_with_an_outline_and_without() {
    let (mut spliced, mut whole, mut refused) = (0, 0, 0);
    for seed in 0..SEEDS {
        let mut dice = Dice {
            random: Random::new(&std::array::from_fn(|at| seed * u8::from(at == 0))),
            number: 300,
        };
        let mut client = with_history(2 + seed / 4, dice.number, (6, 5));
        client.run_as_root(&[RETAIN][..usize::from(seed & 1)]);
        client.run_as_root(&[MAINTAIN][..usize::from(seed >> 1 & 1)]);
        let mut last = Value::Null;
        for step in 0..STEPS {
            if step == STEPS / 2 && seed % 3 == 0 {
                client.run_as_root(&["CREATE TAG half ON CATALOG lake"]);
            }
            client.harness.time_us += dice.pick(&[0, 1000, 3_600_000_000]);
            let old = document(&client);
            // Some commits are sent again.
            if step == 0 || dice.below(15) > 0 {
                last = dice.commit(&Table::parse(&old).unwrap());
            }
            let (post, statement) = (request("POST", ORDERS, &last, &[]), dice.statement());
            let load = request("GET", &format!("{ORDERS}?snapshots=refs"), &Value::Null, &[]);
            let asked = match dice.below(12) {
                0 => Request::Http(&load),
                1 | 2 => Request::Text(&statement),
                _ => Request::Http(&post),
            };
            let slow = slowly(&mut client, asked);
            let fast = client.harness.evaluate(asked);
            let is_spliced = client.harness.copied().bytes_in < old.len();
            let is_same = comparable(&slow) == comparable(&fast);
            assert!(is_same, "seed {seed}, step {step}: {last} or {statement}");
            let Ok(Evaluation::Write(writing)) = fast else {
                refused += 1;
                continue;
            };
            *(if is_spliced { &mut spliced } else { &mut whole }) += 1;
            client.harness.write(&writing).unwrap();
            let new = document(&client);
            assert!(has_digest(&new, &orders(&client).metadata.digest));
            for run in outline(&client).unwrap_or_default().runs {
                let bytes = &new[run.start as usize..run.range().end as usize];
                let list = [b"[", bytes, b"0]"].concat();
                let items: Vec<&serde_json::value::RawValue> =
                    serde_json::from_slice(&list).unwrap();
                assert!(run.has(bytes) && items.len() as u64 == run.count + 1, "{run:?}");
            }
        }
        assert_eq!(client.harness.check().unwrap(), []);
    }
    assert!(spliced > 300 && whole > 50 && refused > 50, "{spliced} {whole} {refused}");
}
