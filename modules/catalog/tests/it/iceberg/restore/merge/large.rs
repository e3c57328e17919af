//! Merges that are publications. A small step size makes few tables take that way.

use catalog::Catalog;
use catalog_format::random::Random;
use catalog_shared::keys::tag;
use quorate_guest::{Evaluation, Machine, Request, Then, Writing, store};

use super::*;
use crate::iceberg::client::{LAKE, cell_texts, renaming};
use crate::iceberg::restore::{new_query, take_in};
use crate::iceberg::staging::{creation, staged};
use crate::iceberg::views::view;

const LOCKED: &str = "is changing this catalog";

/// Returns a client whose branch has changed three tables, and merges them one by one.
fn changed() -> Client {
    let mut client = branched();
    run(&mut client, &format!("{SINGLY}; {REBUILD}; CREATE TABLE @.shop.t (a INT)"));
    insert(&mut client, DEV, "shop.items");
    client
}

/// Returns state, objects, prepared objects and branch of the last large merge.
fn progress(client: &Client) -> String {
    let row = cell_texts(client.harness.rows("quorate.restores", &[]).unwrap().last().unwrap());
    format!("{} {}", row[4..7].join(" "), row[11])
}

/// Sends the statement again and again, as after lost connections. Returns the last follow-up.
fn run_until(client: &mut Client, wanted: &str) -> String {
    let resume = client.step(MERGE);
    while !progress(client).starts_with(wanted) {
        assert_eq!(client.step(MERGE), resume);
    }
    resume
}

fn assert_tidy(client: &mut Client) {
    client.pass(DAY_US);
    assert_eq!(
        store::range(&client.harness.store, &[tag::LOCKS], &[tag::LOCK_LEASES + 1]).count(),
        0
    );
    assert!(!format!("{:?}", client.sql("SHOW TAGS FROM lake")).contains("running"));
    client.check();
}

/// Tries a change in a catalog. Many are refused, because their object does not exist.
fn try_change(client: &mut Client, random: &mut Random, catalog: &str) {
    let ([kind, one, other, ..], lsn) = (random.bytes().map(usize::from), client.harness.lsn);
    let place =
        |at: usize| [["shop", "shop", "shop.eu", "mart"][at % 4], ["orders", "items", "t"][at % 3]];
    let [levels, name] = place(one);
    let (database, full) = (format!("`{catalog}`.`{levels}`"), format!("{levels}.{name}"));
    let statement = match kind % 16 {
        0 | 1 => format!("CREATE DATABASE {database}"),
        2..=4 => format!("CREATE TABLE {database}.{name} (id BIGINT)"),
        5 => format!("DROP TABLE {database}.{name}"),
        6 if other % 2 == 0 => format!("DROP DATABASE {database} FORCE"),
        6 => format!("ALTER DATABASE {database} SET ('note' = '{lsn}')"),
        7 => format!("ALTER TABLE {database}.{name} ADD COLUMN c{lsn} INT"),
        8 => {
            client.ask("POST", &format!("/v1/{catalog}/namespaces/shop/views"), &view(name));
            let query = new_query(&format!("SELECT {lsn}"));
            return drop(client.ask("POST", &path(catalog, "views", &full), &query));
        }
        9..=12 => {
            let body = renaming(place(one), place(other));
            return drop(client.ask("POST", &format!("/v1/{catalog}/tables/rename"), &body));
        }
        _ if client.get(&path(catalog, "tables", &full)).status == 200 => {
            let url = path(catalog, "tables", &full);
            let commit = insertion(client, &url);
            return drop(client.ask("POST", &url, &commit));
        }
        _ => format!("DROP VIEW {database}.{name}"),
    };
    _ = client.harness.text(&statement);
}

#[test]
fn readers_see_all_of_a_random_merge_or_nothing_and_a_restore_undoes_it() {
    let mut layered = 0;
    for seed in 0..9 {
        let (random, mut client) = (&mut Random::new(&[seed; 32]), branched());
        client.sql(&SINGLY.replace('1', ["1", "2", "100"][usize::from(seed % 3)]));
        for round in 0..3 {
            (0..30).for_each(|_| try_change(&mut client, random, DEV));
            let [before, wanted] = ["lake", DEV].map(|it| client.content(it));
            let changed = explained(&mut client).len();
            let mut reply = client.harness.text(MERGE).unwrap();
            while let Some(resume) = client.harness.follow_up() {
                let state = progress(&client);
                layered += usize::from(state.starts_with('V'));
                let shown = if state.starts_with(['V', 'D']) { &wanted } else { &before };
                assert_eq!(&client.content("lake"), shown, "seed {seed}: {state}");
                assert_eq!(client.content(DEV), wanted, "seed {seed}: {state}");
                assert_eq!(client.harness.check().unwrap(), [], "seed {seed}: {state}");
                reply = client.harness.text(&resume).unwrap();
            }
            assert_eq!(texts(&reply)[0][0], changed.to_string(), "seed {seed}");
            assert_eq!(client.content("lake"), wanted, "seed {seed}");
            if round == 2 {
                client.undo(&reply);
                assert_eq!(client.content("lake"), before, "seed {seed}");
            }
        }
        assert_tidy(&mut client);
    }
    assert!(layered > 15, "{layered}");
}

#[test]
fn a_large_merge_stops_its_branch_and_its_database_and_jobs_end_it() {
    let mut client = changed();
    run(&mut client, "CREATE DATABASE lake.attic; CREATE TABLE lake.attic.t (a INT)");
    client.sql("CREATE BRANCH other ON CATALOG lake");
    insert(&mut client, "lake@other", "shop.items");
    let mut resume = client.step(MERGE);
    assert_eq!(client.step(&resume.replace("MERGE", "RESTORE")), resume);
    for state in ["PREPARING 3 1 dev", "VISIBLE"] {
        resume = run_until(&mut client, state);
        for statement in [
            "CREATE TABLE `lake@dev`.shop.late (a INT)",
            "DROP BRANCH dev ON CATALOG lake",
            "ALTER TABLE lake.shop.items SET ('a' = 'b')",
            "GRANT SELECT ON TABLE lake.shop.orders TO jack",
            "CREATE TABLE lake.shop.t (a INT)",
            "MERGE BRANCH other INTO lake",
        ] {
            let failure = client.harness.text(statement).expect_err(statement);
            let exists = state == "VISIBLE" && errors::TABLE_EXISTS.is(&failure);
            assert!(exists || failure.message.contains(LOCKED), "{statement}: {failure}");
        }
        insert(&mut client, "lake", "attic.t");
        insert(&mut client, "lake@other", "shop.items");
    }
    assert!(client.sql_refused(&resume.replace("RESUME", "CANCEL")).contains("visible already"));
    client.pass(DAY_US / 24);
    assert_eq!((progress(&client), merges(&client).len()), ("DONE 3 3 dev".to_owned(), 1));
    assert_eq!(texts(&client.sql(&resume))[0][0], "3");
    insert(&mut client, DEV, "shop.t");
    assert_tidy(&mut client);
}

#[test]
fn a_staged_table_is_created_beside_a_large_merge_unless_its_client_chose_the_folder() {
    let (mut client, tables) = (changed(), "/v1/lake/namespaces/attic/tables");
    client.sql("CREATE DATABASE lake.attic");
    let mut chosen = staged("chosen");
    chosen["location"] = format!("{LAKE}/attic/chosen").into();
    let chosen = creation(&client.done("POST", tables, &chosen).body["metadata"]);
    for (state, name) in [("PREPARING 3 1 dev", "early"), ("VISIBLE", "late")] {
        run_until(&mut client, state);
        let commit = creation(&client.done("POST", tables, &staged(name)).body["metadata"]);
        client.done("POST", &format!("{tables}/{name}"), &commit);
        assert_eq!(client.refused("POST", &format!("{tables}/chosen"), &chosen).0, 503);
    }
    client.pass(DAY_US / 24);
    assert_eq!(progress(&client), "DONE 3 3 dev");
    ["attic.early", "attic.late", "shop.t"].iter().for_each(|it| insert(&mut client, "lake", it));
    assert_tidy(&mut client);
}

#[test]
fn random_writers_beside_a_merge_change_only_other_objects_and_keep_their_changes() {
    let mut beside = 0;
    for seed in 0..10 {
        let (random, mut client) = (&mut Random::new(&[seed; 32]), branched());
        client.sql(SINGLY);
        (0..14).for_each(|_| try_change(&mut client, random, DEV));
        let [mut before, mut after] = ["lake", DEV].map(|it| client.content(it));
        client.harness.text(MERGE).unwrap();
        while let Some(resume) = client.harness.follow_up() {
            let is_visible = progress(&client).starts_with(['V', 'D']);
            assert_eq!(
                &client.content("lake"),
                if is_visible { &after } else { &before },
                "{seed}"
            );
            for _ in 0..3 {
                try_change(&mut client, random, "lake");
                beside += take_in(&client.content("lake"), is_visible, [&mut before, &mut after]);
            }
            client.harness.text(&resume).unwrap();
        }
        assert_tidy(&mut client);
    }
    assert!(beside > 10, "{beside}");
}

#[test]
fn a_merge_whose_client_is_gone_frees_the_lake_and_resume_merges_what_was_reviewed() {
    for (writer, is_merged) in [("lake", true), (DEV, false)] {
        let mut client = changed();
        let resume = run_until(&mut client, "PREPARING 3 2");
        client.pass(5_000_000);
        client.sql(&format!("ALTER TABLE `{writer}`.shop.items SET ('a' = 'b')"));
        match client.harness.text_to_end(&resume) {
            Ok(reply) => assert_eq!((is_merged, &*texts(&reply)[0][0]), (true, "3")),
            Err(failure) => assert!(!is_merged && failure.message.contains("changed meanwhile")),
        }
        assert_eq!(merges(&client).len(), usize::from(is_merged));
        merge_all(&mut client);
        assert_tidy(&mut client);
    }
}

#[test]
fn another_branch_is_merged_beside_a_large_merge_of_other_tables() {
    let mut client = changed();
    client.sql("CREATE BRANCH other ON CATALOG lake");
    client.sql("CREATE TABLE `lake@other`.shop.u (a INT)");
    let resume = run_until(&mut client, "PREPARING 3 1");
    assert_eq!(texts(&client.sql("MERGE BRANCH other INTO lake"))[0][0], "1");
    assert_eq!(texts(&client.sql(&resume))[0][0], "3");
    assert_eq!(client.content("lake").len(), 5);
    assert_tidy(&mut client);
}

#[test]
fn a_cancelled_or_abandoned_merge_leaves_lake_and_branch_as_they_were() {
    for part in ["root has cancelled it", "no step for 15 minutes"] {
        let mut client = changed();
        let before = ["lake", DEV].map(|it| client.content(it));
        let resume = run_until(&mut client, "PREPARING 3 2");
        match part.starts_with("root") {
            true => _ = client.sql(&resume.replace("RESUME", "CANCEL")),
            false => client.pass(DAY_US / 24),
        }
        assert!(client.sql_refused(&resume).contains(part));
        assert_eq!((["lake", DEV].map(|it| client.content(it)), merges(&client)), (before, vec![]));
        insert(&mut client, DEV, "shop.t");
        merge_all(&mut client);
        assert_tidy(&mut client);
    }
}

#[test]
fn a_large_merge_needs_the_privilege_to_stop_other_writers() {
    let mut client = changed();
    client.run_for_jack(&[
        "GRANT USAGE ON CATALOG `lake@dev` TO jack",
        "GRANT ALL ON ALL TABLES IN DATABASE lake.shop TO jack",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO jack",
    ]);
    assert!(client.sql_refused(MERGE).contains("a merge of so many objects"));
    client.run_for_jack(&["GRANT ALTER ON DATABASE lake.shop TO jack"]);
    merge_all(&mut client);
}

/// A replaced table takes the most events, jobs and fuel.
#[test]
fn each_command_of_a_merge_leaves_most_of_its_fuel_to_the_module() {
    for (tables, is_small) in [(128, true), (129, false)] {
        let mut client = Client::with_table();
        (0..tables).for_each(|number| _ = client.create(&format!("t{number}")));
        run(&mut client, &format!("ALTER CATALOG lake SET ('maintenance' = 'on'); {CREATE}"));
        (0..tables).for_each(|at| run(&mut client, &REBUILD.replace("orders", &format!("t{at}"))));
        let (mut next, lsn) = (Some(MERGE.to_owned()), client.harness.lsn);
        while let Some(statement) = next {
            let evaluation = client.harness.evaluate(Request::Text(&statement)).unwrap();
            next = client.harness.follow_up();
            if let Evaluation::Command(command)
            | Evaluation::Write(Writing { then: Then::Command(command), .. }) = evaluation
            {
                let fuel = client.fuel_of(command.clone());
                assert!(fuel <= Catalog::describe().limits.fuel / 6, "{fuel}");
                client.harness.apply(&command).unwrap();
            }
        }
        assert_eq!((merges(&client).len(), client.harness.lsn == lsn + 1), (1, is_small));
    }
}

#[test]
fn more_than_a_thousand_tables_are_listed_and_merged() {
    const TABLES: usize = 1100;
    let mut client = Client::with_table();
    (0..TABLES).for_each(|number| _ = client.create(&format!("t{number}")));
    client.sql(CREATE);
    for number in 0..TABLES {
        client.done("POST", &path(DEV, "tables", &format!("shop.t{number}")), &append(None, 1));
    }
    insert(&mut client, "lake", "shop.orders");
    let rows = explained(&mut client);
    assert_eq!(rows[0], "shop|t0|table|change|0|10|NULL|passed|rows");
    assert_eq!(rows[TABLES..], ["shop|orders|table|none|10|0|NULL|NULL|changed in main"]);
    assert_eq!(texts(&client.sql(MERGE))[0][0], TABLES.to_string());
    let tables = keys::OBJECTS.iter(&client.harness.store).filter(|(_, it)| it.current == Some(1));
    let positions: Vec<_> = tables.map(|(_, table)| table.changed.lsn).collect();
    assert_eq!(positions, vec![positions[0]; TABLES]);
}
