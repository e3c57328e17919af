//! Real builds of a service whose stored bytes would change their meaning outside of its tables.

use quorate_tests::Cluster;

use super::Reader;
use super::versions::token_of;

const SOURCE: &str = r#"// src/lib.rs
use quorate_guest::*;

struct Money(u64);

impl Codec for Money {
    fn encode(&self, out: &mut Writer) { self.0.encode(out) }
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> { Codec::decode(input).map(Self) }
}

#[derive(Codec)]
struct Reminder { days: u64 }

const OUTSIDE: Table<u32, u64> = Table::new(9);

#[service]
mod bank {
    use super::*;

    const ACCOUNTS: Table<u32, Money> = Table::new(1);
    const LIMITS: Table<u32, u64> = Table::new(2);
    const PAYMENTS: JobQueue<u32, u64> = JobQueue::new("payments");

    #[command]
    fn fill(store: &mut dyn WriteStore) {
        ACCOUNTS.put(store, &1, &Money(1001));
        LIMITS.put(store, &1, &1001);
        OUTSIDE.put(store, &1, &1001);
        PAYMENTS.put(store, &1, u64::MAX, &1001);
        PAYMENTS.put(store, &2, 0, &7);
        let payload = Reminder { days: 3 }.pack();
        store.put_job(&Job { key: b"remind".to_vec(), due_us: u64::MAX, payload });
    }

    #[query]
    fn limits(store: &dyn ReadStore) -> Vec<String> {
        LIMITS.iter(store).map(|(_, limit)| limit.to_string()).collect()
    }

    #[job(PAYMENTS)]
    fn pay(_: &Context, store: &mut dyn WriteStore, id: u32, cents: u64) -> Result<(), Failure> {
        LIMITS.put(store, &id, &(cents as _));
        Ok(())
    }

    #[run_job]
    fn remind(_: &Context, _: &mut dyn WriteStore, _: &[u8], bytes: &[u8]) -> Result<(), Failure> {
        let reminder = Reminder::unpack(bytes).unwrap();
        assert!(reminder.days > 0);
        Ok(())
    }
}
export!(bank::Module);
"#;

const MISREADING_MIGRATION: [[&str; 2]; 3] = [
    ["#[service]", "#[service(schema = 2, migrates_from = [1])]"],
    ["LIMITS: Table<u32, u64>", "LIMITS: Table<u32, i64>"],
    [
        "#[run_job]",
        "#[migrate]
         fn again(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>)
         -> Result<Option<Vec<u8>>, Failure> {
             for (id, limit) in Vec::from_iter(LIMITS.iter(store)) { LIMITS.put(store, &id, &limit) }
             Ok(None)
         } #[run_job]",
    ],
];

#[test]
fn a_changed_meaning_is_refused_or_asks_and_other_changes_need_no_token() {
    let mut reader = Reader::new("meanings");
    reader.run("quorate module new bank && cd bank");
    let cluster = Cluster::start(1);
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let mut publish = |edits: &[[&str; 2]], options: &[&str]| {
        let source = edits.iter().fold(SOURCE.to_owned(), |source, [old, new]| {
            assert!(source.contains(old), "the source lacks {old}");
            source.replace(old, new)
        });
        frontend
            .module(&[&["publish", "--stamp", &reader.build(&source, "next")], options].concat())
    };
    publish(&[], &[]).expect(0, &["activated"]);
    client.ok("SET module = 'bank'; CALL fill()");
    let has_limits = || client.ok("SET module = 'bank'; CALL limits()").rows() == [["1001"], ["7"]];
    quorate_tests::eventually("the due job has run", || has_limits().then_some(()));

    for (edit, reason) in [
        (["Money(u64)", "Money(i64)"], "(Money), whose source has changed"),
        (["days: u64", "days: i64"], "the source that decodes them has changed"),
        (["OUTSIDE: Table<u32, u64>", "OUTSIDE: Table<u32, i64>"], "may use them has changed"),
    ] {
        let asked = publish(&[edit], &[]);
        assert!(token_of(&asked).is_some(), "{}", asked.out);
        asked.expect(1, &[reason]);
    }
    let signed_job = [["JobQueue<u32, u64>", "JobQueue<u32, i64>"], ["cents: u64", "cents: i64"]];
    publish(&signed_job, &[]).expect(1, &["queue payments: payload changes from u64 to i64"]);
    let refused = publish(&MISREADING_MIGRATION, &[]);
    assert!(!refused.err.contains("--limit 0"), "{}", refused.err);
    refused.expect(1, &["as #[migrate] reads it: row changes from u64 to i64"]);

    publish(&[["days > 0", "days > 1"]], &[]).expect(0, &["not checked", "activated"]);
    assert!(has_limits());

    // The rows of a removed table stay protected from a constant outside the `mod`.
    let moved =
        ["LIMITS: Table<u32, u64> = Table::new(2)", "QUOTAS: Table<u32, u64> = Table::new(3)"];
    let removed = [moved, ["LIMITS.", "QUOTAS."]];
    let token = token_of(&publish(&removed, &[])).expect("a table is gone");
    publish(&removed, &["--breaking", &token, "--limit", "0"]).expect(0, &["activated"]);
    let taken_over = [removed[0], removed[1], ["u64> = Table::new(9)", "i64> = Table::new(2)"]];
    publish(&taken_over, &[]).expect(1, &["the rows with number 2 belong to no constant"]);
}
