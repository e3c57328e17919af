//! A table is converted in steps while clients write, and the leader is killed twice meanwhile.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use quorate_tests::application::Application;
use quorate_tests::{Cluster, eventually};
use serde_json::{Value, json};

use super::Reader;

/// The number of rows, unless `QUORATE_CONVERTED_ROWS` asks for more.
const ROWS: u64 = 40_000;
/// The number of rows that fit into the fuel of one command.
const BATCH_ROWS: u64 = 400;
/// The pause of the client between two deposits.
const PAUSE: Duration = Duration::from_millis(10);
/// The pause between two looks at the progress. The check before it has a low priority, and needs
/// an idle processor.
const LOOK_INTERVAL: Duration = Duration::from_millis(300);

/// Clients see euros in both versions. The second one stores cents, under longer keys.
const SOURCE: &str = r#"// src/lib.rs
use quorate_guest::*;

#[service]
mod bank {
    use super::*;

    type Id = u32;
    type Amount = i32;
    const PER_EURO: Amount = 1;

    #[derive(Data, Codec)]
    struct Account { amount: Amount }

    #[index(amount)]
    const BY_AMOUNT: Index<Id, Account, Amount> = Index::new(2);
    #[table(id)]
    const ACCOUNTS: IndexedTable<Id, Account> = IndexedTable::new(1, &[&BY_AMOUNT]);

    #[command]
    fn open(store: &mut dyn WriteStore, first: u32, count: u32) {
        for id in first..first + count {
            ACCOUNTS.put(store, &id.into(), &Account { amount: id as Amount * PER_EURO });
        }
    }

    /// Returns the new balance. The index must have had the old one.
    #[command]
    fn deposit(store: &mut dyn WriteStore, id: u32) -> u32 {
        let Account { amount } = ACCOUNTS.get(store, &id.into()).unwrap();
        assert!(BY_AMOUNT.keys(store, &amount).any(|found| found == Id::from(id)));
        ACCOUNTS.put(store, &id.into(), &Account { amount: amount + PER_EURO });
        (amount / PER_EURO + 1) as u32
    }
}
export!(bank::Module);
"#;

const CONVERTED: [[&str; 2]; 4] = [
    ["#[service]", "#[service(schema = 2, serves = [1])]"],
    ["Id = u32", "Id = u64"],
    ["Amount = i32", "Amount = i64"],
    [
        "Amount = 1;",
        "Amount = 100;
         #[derive(Codec)] struct Old { amount: i32 }
         #[convert(ACCOUNTS, from = 1)] fn in_cents(id: u32, old: Old) -> (u64, Account) {
             (id.into(), Account { amount: i64::from(old.amount) * PER_EURO })
         }",
    ],
];

/// Calls a command exactly once, also through a change of the leader.
fn call_once(client: &Application, key: &str, name: &str, arguments: &Value) -> Value {
    eventually("a call is answered", || {
        let answer = client.with("Idempotency-Key", key).call(name, arguments);
        assert!(answer.status == 200 || answer.error().1 != "MODULE_ABORTED", "{answer:?}");
        (answer.status == 200).then_some(answer.body)
    })
}

/// Deposits into accounts all over the table until `stop` is closed. Returns the number of deposits.
fn deposit(client: &Application, rows: u64, stop: &Receiver<()>) -> u64 {
    let (mut balances, mut count, mut slowest) = (BTreeMap::new(), 0, Duration::ZERO);
    while stop.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
        // Each of a hundred accounts is met before, while and after the steps pass it.
        let id = count * 37 % 100 * (rows / 100);
        let balance = balances.entry(id).or_insert(id);
        *balance += 1;
        count += 1;
        let began = Instant::now();
        assert_eq!(
            call_once(client, &format!("d{count}"), "deposit", &json!({"id": id})),
            *balance
        );
        slowest = slowest.max(began.elapsed());
    }
    eprintln!("{count} deposits; the slowest took {slowest:?}");
    count
}

#[test]
fn a_large_table_is_converted_under_writes_though_the_leader_is_killed_before_and_after_the_switch()
{
    let rows =
        std::env::var("QUORATE_CONVERTED_ROWS").map_or(ROWS, |it| it.parse().expect("a number"));
    let mut reader = Reader::new("large-table");
    reader.run("quorate module new bank && cd bank");
    let second =
        CONVERTED.iter().fold(SOURCE.to_owned(), |it, [old, new]| it.replacen(old, new, 1));
    let [first, second] =
        [(SOURCE, "1"), (&second, "2")].map(|(source, file)| reader.build(source, file));

    // An observer never leads, so its clients keep their connections.
    let mut cluster = Cluster::start(3);
    cluster.add_observer();
    let (client, sql) =
        (Application::new(&cluster.frontends[3], "bank"), cluster.frontends[3].mariadb());
    cluster.frontends[3].module(&["publish", "--stamp", &first]).expect(0, &["activated"]);
    for first in (0..rows).step_by(BATCH_ROWS as usize) {
        let arguments = json!({"first": first, "count": BATCH_ROWS.min(rows - first)});
        call_once(&client, &format!("o{first}"), "open", &arguments);
    }

    let began = Instant::now();
    let (voters, observer) = cluster.frontends.split_at_mut(3);
    let observer = &observer[0];
    let deposits = thread::scope(|scope| {
        let (runs, stop) = channel();
        let depositor = scope.spawn(move || deposit(&client, rows, &stop));
        let publish = ["publish", "--stamp", &second, "--limit", "0", "--timeout", "3600"];
        let (publishes, end) = channel::<()>();
        let publisher = scope.spawn(move || {
            let _publishes = publishes;
            observer.module(&publish)
        });
        for stage in ["tables for version", "from schema 1"] {
            // The wait grows with the table. It ends at the latest with the command.
            let has_begun = |it: &&str| it.starts_with(stage) && !it.ends_with(", 0 steps done");
            while !sql.ok("SHOW MODULES").column("Migration").iter().any(has_begun) {
                if end.recv_timeout(LOOK_INTERVAL) != Err(RecvTimeoutError::Timeout) {
                    let ended = publisher.join().expect("the command has run");
                    panic!("{stage} was not seen: {}{}", ended.out, ended.err);
                }
            }
            let shown = sql.ok("SHOW FRONTENDS");
            let leader =
                voters.iter_mut().find(|it| shown.of_frontend(it, "Role") == Some("LEADER"));
            let leader = leader.expect("a voter leads");
            leader.kill();
            eprintln!("{stage}: the leader is killed after {:?}", began.elapsed());
            leader.start();
        }
        let published = publisher.join().expect("the command has run");
        published.expect(0, &["converting tables", "activated at", "the migration is complete"]);
        eprintln!("{rows} rows are checked and converted after {:?}", began.elapsed());
        drop(runs);
        depositor.join().expect("each deposit has counted once")
    });

    let cents = 100 * (rows * (rows - 1) / 2 + deposits);
    let total = sql.ok("SELECT COUNT(*), SUM(amount) FROM bank.accounts");
    assert_eq!(total.rows(), [[rows.to_string(), cents.to_string()]]);
    assert_eq!(
        sql.ok("SELECT id FROM bank.accounts WHERE amount = 39900").column("id").last(),
        Some(&"399")
    );
    cluster.assert_agreement(3);
}
