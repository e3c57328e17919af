//! Expressions judge a plain commit in its evaluation, and `apply` relies on that verdict.

use catalog_format::metadata::accepted::Accepted;
use catalog_iceberg::state::command::Action;
use quorate_guest::{Then, Writing};
use serde_json::{Value, json};

use crate::iceberg::client::{
    Client, JACK, Logged, ORDERS, append, lake_command, logged_command, reference, request,
    snapshot, update,
};

const FEW_ROWS: &str = "snapshots.all(s, int(s.summary['added-records']) <= 10)";
const ROLE: u64 = 200;

/// Returns a client of `jack`, whose commits a rule with this condition judges.
fn guarded(condition: &str) -> Client {
    let mut client = Client::with_table();
    client.run_for_jack(&[
        "GRANT ALL ON TABLE lake.shop.orders TO USER jack",
        &format!("CREATE COMMIT RULE few ON CATALOG lake CHECK ({condition})"),
    ]);
    client
}

/// Evaluates a commit, and then lets `edit` change its command.
fn evaluated(client: &Client, commit: &Value, edit: impl FnOnce(&mut Action)) -> Writing<Logged> {
    let writing = client.evaluate(&request("POST", ORDERS, commit, &[]));
    let Then::Command(logged) = writing.then else { panic!("{writing:?}") };
    let mut command = lake_command(logged);
    edit(&mut command.action);
    Writing { then: Then::Command(logged_command(&command)), ..writing }
}

/// Returns an append that the rule has accepted, but would refuse if it judged the command again.
fn too_many_rows(client: &Client) -> Writing<Logged> {
    evaluated(client, &append(None, snapshot(1)), |action| {
        let Action::Commit(swap) = action else { panic!("{action:?}") };
        swap.summary.added[0].added_records = Some(11);
    })
}

fn carries_verdict(client: &Client, commit: &Value) -> bool {
    let mut carries = false;
    evaluated(client, commit, |action| {
        carries = action.only_swap().is_some_and(|swap| swap.summary.carries::<Accepted>());
    });
    carries
}

#[test]
fn a_commit_is_not_judged_again_after_changes_that_no_rule_sees() {
    let mut client = guarded(FEW_ROWS);
    let writing = too_many_rows(&client);
    client.run_for_jack(&["CREATE TABLE lake.shop.items (id INT)"]);
    client.pass(1_000_000);
    assert_eq!(client.write(&writing).status, 200);
}

#[test]
fn a_commit_is_judged_again_after_a_change_of_its_rules_or_of_its_callers_roles() {
    let changes: [&dyn Fn(&mut Client); 3] = [
        &|client| client.run_for_jack(&["CREATE COMMIT RULE any ON CATALOG lake CHECK (true)"]),
        &|client| {
            let again = format!("CREATE COMMIT RULE few ON DATABASE lake.shop CHECK ({FEW_ROWS})");
            client.run_for_jack(&["DROP COMMIT RULE few", &again]);
        },
        &|client| {
            let accounts = &mut client.harness.accounts;
            accounts.add_role(ROLE, "intern");
            accounts.give_role(ROLE, JACK);
            client.harness.caller = accounts.caller(JACK, &[ROLE]);
        },
    ];
    for (at, change) in changes.into_iter().enumerate() {
        let mut client = guarded(FEW_ROWS);
        let writing = too_many_rows(&client);
        change(&mut client);
        let answer = client.write(&writing);
        assert_eq!(answer.status, 403, "{at}");
        assert!(answer.error().2.starts_with("Commit rule few forbids"), "{at}: {answer:?}");
    }
}

#[test]
fn a_verdict_does_not_carry_a_commit_into_a_table_that_has_got_another_name() {
    let mut client = guarded("name != 'sealed' || size(snapshots) == 0");
    let writing = evaluated(&client, &append(None, snapshot(1)), |_| ());
    client.run_for_jack(&["ALTER TABLE lake.shop.orders RENAME sealed"]);
    // A rename outdates the version, so the host evaluates the request again.
    assert_eq!(client.write(&writing).status, 409);
}

#[test]
fn a_transaction_carries_a_verdict_only_if_it_changes_one_table() {
    let mut client = guarded(FEW_ROWS);
    client.run_for_jack(&[
        "CREATE TABLE lake.shop.items (id INT)",
        "GRANT ALL ON TABLE lake.shop.items TO USER jack",
    ]);
    let verdicts = |names: &[&str]| {
        let commit = |name| {
            let mut commit = update(json!({ "action": "set-properties", "updates": { "a": "b" } }));
            commit["identifier"] = json!({ "namespace": ["shop"], "name": name });
            commit
        };
        let body = json!({ "table-changes": Vec::from_iter(names.iter().map(commit)) });
        let writing = client.evaluate(&request("POST", "/v1/lake/transactions/commit", &body, &[]));
        let Then::Command(logged) = writing.then else { panic!("{writing:?}") };
        let Action::Transaction { swaps, .. } = lake_command(logged).action else { panic!() };
        Vec::from_iter(swaps.iter().map(|swap| swap.summary.carries::<Accepted>()))
    };
    assert_eq!(verdicts(&["orders"]), [true]);
    assert_eq!(verdicts(&["orders", "items"]), [false, false]);
}

#[test]
fn a_verdict_replaces_no_privilege_and_no_built_in_rule() {
    let owner = json!({ "action": "set-properties", "updates": { "owner": "jack" } });
    for (change, reason) in [
        ("REVOKE ALL ON TABLE lake.shop.orders FROM USER jack", "Access denied"),
        ("ALTER CATALOG lake SET ('rule.required-properties' = 'team')", "Commit rule rule."),
    ] {
        let mut client = guarded(FEW_ROWS);
        client.run_for_jack(&["ALTER TABLE lake.shop.orders SET ('team' = 'sales')"]);
        let mut commit = update(owner.clone());
        let removal = json!({ "action": "remove-properties", "removals": ["team"] });
        commit["updates"].as_array_mut().unwrap().push(removal);
        assert!(carries_verdict(&client, &commit));
        let writing = evaluated(&client, &commit, |_| ());
        client.run_for_jack(&[change]);
        let answer = client.write(&writing);
        assert_eq!(answer.status, 403, "{change}");
        assert!(answer.error().2.contains(reason), "{answer:?}");
    }
}

#[test]
fn a_rule_that_reads_the_time_a_warning_and_a_rollback_carry_no_verdict() {
    let first = append(None, snapshot(1));
    assert!(carries_verdict(&guarded("!name.endsWith('_time')"), &first));
    assert!(!carries_verdict(&guarded("time != ''"), &first));

    let mut client = guarded("true");
    client.append("orders", None, snapshot(1));
    client.append("orders", Some(snapshot(1)), snapshot(2));
    assert!(!carries_verdict(&client, &update(reference("branch", "main", snapshot(1)))));

    let third = append(Some(snapshot(2)), snapshot(3));
    assert!(carries_verdict(&client, &third));
    client.run_for_jack(&["CREATE COMMIT RULE never ON CATALOG lake CHECK (false) WARN"]);
    assert!(!carries_verdict(&client, &third));
}

#[test]
fn a_commit_leaves_the_same_rows_with_its_verdict_and_without() {
    let [relying, judging] = [true, false].map(|relies| {
        let mut client = guarded(FEW_ROWS);
        let writing = evaluated(&client, &append(None, snapshot(1)), |action| {
            if let (Action::Commit(swap), false) = (action, relies) {
                swap.summary.carry(&Accepted { grounds: [0; 16] });
            }
        });
        (client.write(&writing), client.harness.store)
    });
    assert_eq!(relying.0.status, 200);
    assert!(relying == judging);
}
