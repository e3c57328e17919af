//! Commands on a draft.

use catalog::Catalog;
use catalog_iceberg::apply;
use catalog_shared::draft::Draft;
use catalog_shared::keys::tag;
use quorate_guest::{Context, Machine, Then};
use serde_json::json;

use super::client::{Client, ORDERS, append, request, snapshot};

#[test]
fn a_rehearsed_commit_has_the_answer_and_events_of_the_real_one_without_its_upkeep() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER CATALOG lake SET ('maintenance' = 'on')"]);
    client.done("POST", ORDERS, &append(None, snapshot(1)));
    let mut commit = append(Some(snapshot(1)), snapshot(2));
    let removal = json!({ "action": "remove-snapshots", "snapshot-ids": [snapshot(1)] });
    commit["updates"].as_array_mut().unwrap().push(removal);
    let writing = client.evaluate(&request("POST", ORDERS, &commit, &[]));
    let Then::Command(command) = writing.then else { panic!("{writing:?}") };
    let command = super::client::lake_command(command);

    let (caller, time_us) = (client.harness.caller.clone(), client.harness.time_us);
    let schema = Catalog::describe().schema;
    let context = Context { caller, time_us, schema, ..Context::default() };
    let [mut real, mut rehearsed] = [(); 2].map(|()| Draft::new(&client.harness.store));
    let reply = apply::run(&context, &mut real, (command).clone()).unwrap();
    assert_eq!(apply::rehearse(&context, &mut rehearsed, command).reply.unwrap(), reply);
    assert_eq!((rehearsed.largest(), rehearsed.notices().1), (real.largest(), real.notices().1));
    let retires = |draft: Draft<'_>| draft.into_writes().keys().any(|key| key[0] == tag::RETIRED);
    assert_eq!([real, rehearsed].map(retires), [true, false]);
}
