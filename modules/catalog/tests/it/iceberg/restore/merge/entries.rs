//! Several commands in one log entry, as a leader under load packs them.

use catalog_iceberg::state::restore::footprints::FOOTPRINTS;
use quorate_guest::{Evaluation, Failure, Reply, Request, Then, Writing};

use super::*;
use crate::iceberg::client::Logged;

const WHOLE: &str = "ALTER CATALOG lake SET ('restore.step-size' = '100')";

fn statement(client: &Client, text: &str) -> Writing<Logged> {
    let text = text.replace("@.", "`lake@dev`.");
    let then = match client.harness.evaluate(Request::Text(&text)).unwrap() {
        Evaluation::Write(writing) => return writing,
        Evaluation::Command(command) => Then::Command(command),
        Evaluation::Reply(reply) => Then::Reply(reply),
        other => panic!("{text}: {other:?}"),
    };
    Writing { claims: Vec::new(), owned: Vec::new(), documents: Vec::new(), then }
}

fn commit(client: &mut Client, catalog: &str, name: &str) -> Writing<Logged> {
    let url = path(catalog, "tables", name);
    let commit = insertion(client, &url);
    client.evaluate(&request("POST", &url, &commit, &[]))
}

/// Applies commands at one LSN.
fn try_entry<const N: usize>(
    client: &mut Client,
    commands: [Writing<Logged>; N],
) -> [Result<Reply, Failure>; N] {
    let last = client.harness.lsn;
    commands.map(|command| {
        client.harness.lsn = last;
        client.harness.write(&command)
    })
}

#[track_caller]
fn entry<const N: usize>(client: &mut Client, commands: [Writing<Logged>; N]) -> [Reply; N] {
    try_entry(client, commands).map(Result::unwrap)
}

/// Runs a merge or restore. The command that makes its changes visible shares its entry with a
/// commit to `other.early` before it, and with one to `shop.items` and a new table after it.
fn crowded(client: &mut Client, text: &str) -> Reply {
    let mut text = text.to_owned();
    loop {
        let own = statement(client, &text);
        let next = client.harness.follow_up();
        if let Some(next) = &next
            && !format!("{own:?}").contains("Publish {")
        {
            client.harness.write(&own).unwrap();
            text = next.clone();
            continue;
        }
        let before = commit(client, "lake", "other.early");
        let after = commit(client, "lake", "shop.items");
        let creation = statement(client, "CREATE TABLE lake.shop.late (a INT)");
        let [_, reply, ..] = entry(client, [before, own, after, creation]);
        return next.map_or(reply, |next| client.sql(&next));
    }
}

#[test]
fn an_undo_leaves_the_other_commands_of_its_entry_alone() {
    let work = "CREATE TABLE @.shop.new (a INT); CREATE TABLE @.other.new (a INT); \
                ALTER TABLE @.shop.orders ADD COLUMN note STRING";
    let restore_database = "RESTORE DATABASE lake.shop TO 'm'";
    for size in [WHOLE, SINGLY] {
        for text in [MERGE, restore_database, "RESTORE TABLE lake.shop.orders TO 'm'"] {
            let mut client = branched();
            run(&mut client, "CREATE DATABASE lake.other; CREATE TABLE lake.other.early (a INT)");
            run(&mut client, &format!("{size}; {MERGE}; CREATE TAG m ON CATALOG lake; {work}"));
            if text != MERGE {
                client.sql(MERGE);
            }
            let before = client.content("lake");
            let reply = crowded(&mut client, text);
            insert(&mut client, "lake", "other.early");
            insert(&mut client, "lake", "shop.items");

            let (done, mut wanted) = (client.content("lake"), before);
            for name in ["other.early", "shop.items", "shop.late"] {
                wanted.insert(name.into(), done[name].clone());
            }
            assert_ne!(done, wanted);
            let undone = client.sql(&texts(&reply)[0][3]);
            assert_eq!(client.content("lake"), wanted, "{size}; {text}");
            client.undo(&undone);
            assert_eq!(client.content("lake"), done, "{size}; {text}");
            assert_eq!(client.harness.check().unwrap(), []);
        }
    }
}

#[test]
fn two_merges_in_one_entry_have_an_undo_each() {
    let mut client = branched();
    client.sql("CREATE BRANCH other ON CATALOG lake");
    insert(&mut client, DEV, "shop.orders");
    insert(&mut client, "lake@other", "shop.items");
    let before = client.content("lake");
    let merges = [MERGE, "MERGE BRANCH other INTO lake"].map(|text| statement(&client, text));
    let [first, second] = entry(&mut client, merges);

    let mut wanted = client.content("lake");
    wanted.insert("shop.orders".into(), before["shop.orders"].clone());
    client.undo(&first);
    assert_eq!(client.content("lake"), wanted);
    client.undo(&second);
    assert_eq!(client.content("lake"), before);
}

#[test]
fn an_undo_is_refused_after_a_later_command_of_its_entry_has_changed_the_same_object() {
    for (later, name) in [
        ("ALTER TABLE lake.shop.orders RENAME sales", "shop.orders"),
        ("DROP TABLE lake.shop.orders", "shop.orders"),
        ("ALTER DATABASE lake.shop SET ('owner' = 'ann')", "database shop"),
    ] {
        let mut client = branched();
        insert(&mut client, DEV, "shop.orders");
        run(&mut client, "ALTER DATABASE @.shop SET ('note' = 'x')");
        let commands = [MERGE, later].map(|text| statement(&client, text));
        let [merged, _] = entry(&mut client, commands);
        let message = client.sql_refused(&texts(&merged)[0][3]);
        assert!(message.contains(&format!("{name}: another command has changed")), "{message}");
    }
}

#[test]
fn a_merge_or_restore_is_planned_again_after_a_commit_to_its_table_in_the_same_entry() {
    for text in [MERGE, "RESTORE DATABASE lake.shop TO 'm'"] {
        let mut client = branched();
        run(&mut client, "CREATE TAG m ON CATALOG lake; ALTER TABLE @.shop.orders SET ('a' = 'b')");
        client.sql("ALTER TABLE lake.shop.orders SET ('c' = 'd')");
        let commands = [commit(&mut client, "lake", "shop.orders"), statement(&client, text)];
        let [committed, refused] = try_entry(&mut client, commands);
        assert!(committed.is_ok() && errors::CONFLICT.is(&refused.unwrap_err()), "{text}");
    }
}

#[test]
fn an_undo_is_refused_if_an_earlier_command_of_its_entry_has_changed_the_same_object() {
    let mut client = branched();
    run(&mut client, &format!("ALTER DATABASE lake.shop SET ('note' = 'a'); {MERGE}"));
    run(&mut client, "ALTER DATABASE @.shop SET ('owner' = 'ann')");
    let merge = statement(&client, MERGE);
    client.sql("ALTER DATABASE lake.shop SET ('note' = 'b')");
    // This change leads back to the state for which the merge was planned.
    let back = statement(&client, "ALTER DATABASE lake.shop SET ('note' = 'a')");
    let [_, merged] = entry(&mut client, [back, merge]);
    assert!(client.sql_refused(&texts(&merged)[0][3]).contains("another command has changed"));
}

#[test]
fn a_text_without_a_command_still_takes_back_the_whole_entry_and_later_commits() {
    let mut client = branched();
    insert(&mut client, DEV, "shop.orders");
    let before = client.content("lake");
    let commands = [statement(&client, MERGE), commit(&mut client, "lake", "shop.items")];
    let [merged, _] = entry(&mut client, commands);
    insert(&mut client, "lake", "shop.orders");
    let undone = client.sql(texts(&merged)[0][3].split(" OF COMMAND").next().unwrap());
    assert!(warnings(&undone)[0].contains("shop.orders: it has changed again since"));
    assert_eq!(client.content("lake"), before);
}

#[test]
fn a_large_merge_that_release_0_5_0_has_made_visible_gets_an_undo_of_all_its_tables() {
    let mut client = branched();
    run(&mut client, SINGLY);
    for name in ["shop.orders", "shop.items"] {
        insert(&mut client, DEV, name);
    }
    let before = client.content("lake");
    let mut next = MERGE.to_owned();
    while FOOTPRINTS.iter(&client.harness.store).next().is_none() {
        next = client.step(&next);
    }
    // That release leaves no footprints for the batches that it settles.
    assert_eq!(FOOTPRINTS.clear(&mut client.harness.store), 1);
    let merged = client.sql(&next);
    assert!(!texts(&merged)[0][3].contains("OF COMMAND"));
    client.undo(&merged);
    assert_eq!(client.content("lake"), before);
}

#[test]
fn a_commit_on_a_branch_differs_from_one_to_main_in_the_same_entry() {
    let mut client = branched();
    let commits = ["lake", DEV].map(|catalog| commit(&mut client, catalog, "shop.orders"));
    entry(&mut client, commits);
    let pairs = texts(&client.sql("SHOW CHANGED OBJECTS FROM lake TO `lake@dev`"));
    assert_eq!(Vec::from_iter(pairs.iter().map(|row| [&row[1], &row[3]])), [["changed", "orders"]]);
}

#[test]
fn tags_branches_and_backups_keep_the_state_after_their_whole_entry() {
    for text in ["CREATE TAG m ON CATALOG lake", "CREATE BRANCH m ON CATALOG lake", "HOLD BACKUP"] {
        let mut client = branched();
        let [before, after] =
            ["shop.orders", "shop.items"].map(|name| commit(&mut client, "lake", name));
        let own = statement(&client, text);
        entry(&mut client, [before, own, after]);
        let (position, wanted) = (format!("lake@1:{}", client.harness.lsn), client.content("lake"));

        client.sql("DROP BRANCH dev ON CATALOG lake");
        for name in ["shop.orders", "shop.items"] {
            let head = client.table(name)["current-snapshot-id"].take();
            insert(&mut client, "lake", name);
            client.change(name, json!({ "action": "remove-snapshots", "snapshot-ids": [head] }));
        }
        client.pass(DAY_US);
        assert_eq!(client.content(&position), wanted, "{text}");
        if text != "HOLD BACKUP" {
            assert_eq!(client.content("lake@m"), wanted, "{text}");
        }
        assert_eq!(client.harness.check().unwrap(), []);
    }
}

#[test]
fn a_merged_branch_begins_again_with_the_commits_around_its_merge() {
    let mut client = branched();
    run(&mut client, "CREATE DATABASE lake.other; CREATE TABLE lake.other.early (a INT)");
    insert(&mut client, DEV, "shop.orders");
    crowded(&mut client, MERGE);
    assert_eq!(client.content(DEV), client.content("lake"));
    assert_eq!(texts(&client.sql(MERGE))[0][0], "0");
}

#[test]
fn a_commit_on_a_branch_in_the_entry_of_its_merge_or_drop_is_neither_lost_nor_published() {
    let version = |client: &mut Client| {
        let listed = client.sql("SHOW BRANCHES FROM lake");
        let quorate_guest::Body::Rows(rows) = &listed.body else { panic!("{listed:?}") };
        let column = rows.columns.iter().position(|column| column.name == "Version").unwrap();
        texts(&listed)[0][column].clone()
    };
    for text in [MERGE, "DROP BRANCH dev ON CATALOG lake"] {
        for is_commit_first in [true, false] {
            let mut client = branched();
            insert(&mut client, DEV, "shop.orders");
            let text = format!("{text} IF VERSION '{}'", version(&mut client));
            let items = client.content("lake")["shop.items"].clone();
            let mut commands = [statement(&client, &text), commit(&mut client, DEV, "shop.items")];
            commands.rotate_left(usize::from(is_commit_first));
            let [first, second] = try_entry(&mut client, commands);
            assert!(first.is_ok() && errors::CONFLICT.is(&second.unwrap_err()), "{text}");
            assert_eq!(client.content("lake")["shop.items"], items);
        }
    }
}

#[test]
fn events_and_webhooks_tell_a_merge_from_the_commits_around_it() {
    let mut client = branched();
    run(&mut client, "CREATE DATABASE lake.other; CREATE TABLE lake.other.early (a INT)");
    insert(&mut client, DEV, "shop.orders");
    client.harness.text("CREATE WEBHOOK hook ON CATALOG lake TO scheduler").unwrap();
    let claim = format!("CLAIM WEBHOOK hook VERSION {} WORKER 'w'", client.harness.lsn);
    client.harness.events.clear();
    crowded(&mut client, MERGE);

    let names = client.harness.events.iter().map(|event| String::from_utf8_lossy(&event.key));
    let names = Vec::from_iter(names.filter(|name| !name.contains("before_merge")));
    let mut wanted =
        vec!["lake.other.early", "lake.shop.orders", DEV, "lake.shop.items", "lake.shop.late"];
    assert_eq!(names, wanted);

    // A lease is an LSN, so only one of two claims in an entry may get it.
    let claims = [&claim; 2].map(|claim| statement(&client, claim));
    let [lease, none] = entry(&mut client, claims).map(|reply| texts(&reply));
    assert!(none.is_empty());
    let read = format!("READ WEBHOOK hook LEASE {} ROLES 'root'", lease[0][0]);
    let delivered = texts(&client.sql(&read));
    let events = delivered.iter().flatten().filter_map(|it| serde_json::from_str::<Value>(it).ok());
    let subjects = events.filter_map(|event| Some(event["subject"].as_str()?.to_owned()));
    wanted.remove(1);
    assert_eq!(Vec::from_iter(subjects), wanted);
}
