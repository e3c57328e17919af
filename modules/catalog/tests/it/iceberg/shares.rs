//! The names and the numbers of commit rules and webhooks, which all users share.

use super::client::{Client, JACK};

const GRANT: &str = "GRANT ALL ON ALL TABLES IN DATABASE lake.shop TO USER jack";

#[test]
fn if_not_exists_fails_for_a_name_that_another_object_has() {
    for (start, end) in [("COMMIT RULE", "CHECK (true)"), ("WEBHOOK", "TO receiver")] {
        let create = |on: &str| format!("CREATE {start} IF NOT EXISTS keep ON {on} {end}");
        let mut client = Client::with_table();
        client.run_for_jack(&[GRANT]);
        (0..2).for_each(|_| _ = client.harness.text(&create("TABLE lake.shop.orders")).unwrap());
        client.run_as_root(&[]);
        assert!(client.sql_refused(&create("CATALOG lake")).contains("Choose another name"));
    }
}

#[test]
fn users_leave_bindings_to_each_other_and_to_the_administrator() {
    let mut client = Client::with_table();
    (0..64).for_each(|at| _ = client.create(&format!("t{at}")));
    let mut bound = 0;
    let mut bind_all = |client: &mut Client| {
        let create =
            |at| format!("CREATE COMMIT RULE r{at} ON TABLE lake.shop.t{} CHECK (true)", at / 16);
        let count = (bound..).take_while(|at| client.harness.text(&create(*at)).is_ok()).count();
        bound += count;
        count
    };
    let mut counts = Vec::new();
    for (user, name) in (JACK + 1..).zip(["a", "b", "c"]) {
        client.harness.accounts.add_user(user, name);
        client.run_as_root(&[&GRANT.replace("jack", name)]);
        client.log_in(user);
        counts.push(bind_all(&mut client));
    }
    client.run_as_root(&[]);
    counts.push(bind_all(&mut client));
    assert_eq!(counts, [400, 400, 100, 100]);
}

#[test]
fn users_leave_webhooks_to_the_administrator() {
    let mut client = Client::with_table();
    let create =
        |name: &str| format!("CREATE WEBHOOK {name} ON TABLE lake.shop.orders TO receiver");
    for user in JACK + 1..=JACK + 10 {
        client.harness.accounts.add_user(user, &format!("u{user}"));
        client.run_as_root(&[&GRANT.replace("jack", &format!("u{user}"))]);
        client.log_in(user);
        (0..10).for_each(|at| _ = client.harness.text(&create(&format!("w{user}_{at}"))));
    }
    client.run_as_root(&[&create("own")]);
}
