//! A dry run compares a table with its indexes only if the tested version changes one of them.

use quorate_tests::Cluster;

use super::Reader;

/// The finding about a table that was read, after `forget` has damaged its index.
const LACKING: &str = "index 2 lacks an entry";

const SOURCE: &str = r#"// src/lib.rs
use quorate_guest::*;

#[service(version = "1.0.0")]
mod bank {
    use super::*;

    #[derive(Data, Codec)]
    struct Account { amount: u32 }

    #[index(amount)]
    const BY_AMOUNT: Index<u32, Account, u32> = Index::new(2);
    #[table(id)]
    const ACCOUNTS: IndexedTable<u32, Account> = IndexedTable::new(1, &[&BY_AMOUNT]);

    #[command]
    fn deposit(store: &mut dyn WriteStore, id: u32, amount: u32) {
        ACCOUNTS.put(store, &id, &Account { amount });
    }

    #[command]
    fn forget(store: &mut dyn WriteStore) {
        BY_AMOUNT.clear(store);
    }
}
export!(bank::Module);
"#;

const NEW_INDEX: &str = "&[&BY_AMOUNT, &BY_BOTH]);
    #[index(amount, id)]
    const BY_BOTH: Index<u32, Account, (u32, u32)> = Index::new(3);";

/// The patch number of each version, and its change of the source.
const VERSIONS: [(&str, [&str; 2]); 4] = [
    ("0", ["", ""]),
    ("1", ["", ""]),
    ("2", ["{ amount });", "{ amount }); BY_AMOUNT.clear(store);"]),
    ("3", ["&[&BY_AMOUNT]);", NEW_INDEX]),
];

#[test]
fn a_dry_run_reads_only_the_tables_that_a_version_changes() {
    let mut reader = Reader::new("dry-run");
    reader.run("quorate module new bank && cd bank");
    let [first, later @ ..] = VERSIONS.map(|(patch, [old, new])| {
        let source = SOURCE.replacen("1.0.0", &format!("1.0.{patch}"), 1).replacen(old, new, 1);
        reader.build(&source, patch)
    });
    let cluster = Cluster::start(1);
    let client = cluster.frontends[0].mariadb();
    cluster.frontends[0].module(&["publish", &first]).expect(0, &["activated"]);
    for file in later {
        client.ok(&format!("INSTALL MODULE FROM '{file}'"));
    }
    let check = |patch: u32, limit: u32| {
        client.ok(&format!("CHECK MODULE 'bank@1.0.{patch}' BESIDE LIMIT {limit}")).text
    };

    // Only the replay shows that a version neglects the index.
    client.ok("SET module = 'bank'; CALL deposit(1, 5); CALL deposit(2, 6)");
    assert!(!check(2, 0).contains(LACKING));
    assert!(check(2, 100).contains(LACKING));

    // From now on, each run that reads a row of the table has a finding.
    client.ok("SET module = 'bank'; CALL forget()");
    for limit in [0, 100] {
        let unchanged = check(1, limit);
        assert!(!unchanged.contains(LACKING) && unchanged.contains("accounts"), "{unchanged}");
    }
    assert!(check(0, 0).contains(LACKING), "the active version is checked in full");
    assert!(check(3, 0).contains(LACKING), "a table with a new index is checked in full");
}
