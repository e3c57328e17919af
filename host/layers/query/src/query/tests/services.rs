//! Tests of the shortcuts for the tables of a service, which the real SDK reads from memory.

use std::sync::atomic::{AtomicBool, Ordering};

use quorate_guest::testing::MemoryStore;
use quorate_guest::{Context, Machine, Uuid, WriteStore};
use quorate_wire::layout::INCOMPLETE_INDEXES;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use self::declarations::{Item, Owner, Person, shop};
use super::*;

mod declarations {
    use quorate_guest::*;

    #[derive(Debug, Clone, PartialEq, Data, Codec)]
    pub struct Item {
        pub owner: u32,
        pub price: i64,
        pub stock: Option<i32>,
        pub label: String,
        pub is_hidden: bool,
        pub note: String,
    }

    #[derive(Debug, Clone, PartialEq, Data, Codec)]
    pub struct Owner {
        pub region: i32,
        pub name: String,
    }

    #[derive(Debug, Clone, PartialEq, Data, Codec)]
    pub struct Person {
        pub name: String,
        pub nick: Option<String>,
        pub token: Uuid,
        pub serial: u128,
        pub team: u32,
        pub is_hidden: bool,
    }

    #[service]
    pub mod shop {
        use super::*;

        #[index(price)]
        const BY_PRICE: Index<i32, Item, i64> = Index::new(2);
        #[index(owner, price)]
        const BY_OWNER: Index<i32, Item, (u32, i64)> = Index::new(3);
        #[index(stock)]
        const BY_STOCK: Index<i32, Item, i32> = Index::new(4);
        #[index(label)]
        const BY_LABEL: Index<i32, Item, String> = Index::new(5);
        #[table(id, visible = |_context, _id, item| !item.is_hidden)]
        pub const ITEMS: IndexedTable<i32, Item> =
            IndexedTable::new(1, &[&BY_PRICE, &BY_OWNER, &BY_STOCK, &BY_LABEL]);
        #[table(id)]
        pub const OWNERS: Table<u32, Owner> = Table::new(6);
        #[index(shelf, region)]
        const BY_SHELF: Index<(u32, u32), Owner, (u32, i32)> = Index::new(8);
        #[table(shelf, id)]
        pub const RENTERS: IndexedTable<(u32, u32), Owner> = IndexedTable::new(7, &[&BY_SHELF]);
        #[index(name)]
        const BY_NAME: Index<String, Person, String> = Index::new(10);
        #[index(nick)]
        const BY_NICK: Index<String, Person, String> = Index::new(11);
        #[index(token)]
        const BY_TOKEN: Index<String, Person, Uuid> = Index::new(12);
        #[index(serial)]
        const BY_SERIAL: Index<String, Person, u128> = Index::new(13);
        #[index(team, name)]
        const BY_TEAM: Index<String, Person, (u32, String)> = Index::new(14);
        #[table(email, visible = |_context, _email, person| !person.is_hidden)]
        pub const PEOPLE: IndexedTable<String, Person> =
            IndexedTable::new(9, &[&BY_NAME, &BY_NICK, &BY_TOKEN, &BY_SERIAL, &BY_TEAM]);
        #[table(folder, path)]
        pub const FILES: Table<(Uuid, Vec<u8>), u64> = Table::new(15);

        #[query]
        fn owner(store: &dyn ReadStore, id: u32) -> Option<Owner> {
            OWNERS.get(store, &id)
        }
    }
}

/// The service's tables. They count the work of the module.
struct Shop {
    store: MemoryStore,
    incomplete: Vec<u8>,
    /// False for the model, which gives SQLite all rows, and promises nothing.
    has_shortcuts: bool,
    /// True to ignore bounds on strings, as the SDK of release 0.6.0 does.
    has_old_sdk: AtomicBool,
    /// The pages that the module has returned, one for each call.
    pages: Mutex<Vec<Vec<Vec<Value>>>>,
}

impl Relations for Shop {
    fn find(&self, name: &RelationName) -> Result<Option<Relation>, Failure> {
        let mut relations = shop::Module::describe().relations.into_iter();
        let mut found = relations.find(|relation| relation.name.name == name.name);
        if !self.has_shortcuts {
            for column in found.iter_mut().flat_map(|relation| &mut relation.columns) {
                column.constrainable = false;
            }
        }
        Ok(found)
    }

    fn scan(
        &self,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page, Failure> {
        let context = Context::default();
        let mut constraints = constraints.to_vec();
        if self.has_old_sdk.load(Ordering::Relaxed) {
            let is_string = |it: &RelationColumn| STRINGS.contains(&it.name.as_str());
            constraints.retain(|it| {
                it.operator == Operator::Eq
                    || !relation.columns.get(it.column as usize).is_some_and(is_string)
            });
        }
        let page = shop::Module::scan(&context, &self.store, &relation.name, &constraints, cursor)?;
        self.pages.lock().push(page.rows.clone());
        Ok(Page { rows: page.rows, next: page.next })
    }

    fn service_table(&self, relation: &Relation) -> Option<ServiceTable> {
        if !self.has_shortcuts {
            return None;
        }
        ServiceTable::new(&shop::Module::api()?, relation, &self.incomplete)
    }

    fn text_kind(&self, relation: &Relation, column: usize) -> TextKind {
        if relation.columns[column].name == "folder" { TextKind::Uuid } else { TextKind::Data }
    }
}

/// The columns of strings in keys and indexes.
const STRINGS: [&str; 4] = ["label", "email", "name", "nick"];
/// The pieces of random texts.
const PIECES: [&str; 12] = ["", "a", "a", "A", "b", "B", "\0", "ä", "\u{10ffff}", "%", "9", "10"];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

/// Returns a store with items around the id 0, and with 40 of their 50 owners.
fn filled_store(random: &mut StdRng, items: i32, note_bytes: usize) -> MemoryStore {
    let mut store = MemoryStore::default();
    for id in 0..40u32 {
        let owner = Owner { region: random.random_range(-2..3), name: format!("owner {id}") };
        shop::OWNERS.put(&mut store, &id, &owner);
    }
    for id in -items / 2..items / 2 {
        let (price, stock): (i64, i32) = (random.random_range(-30..30), random.random_range(-5..5));
        let item = Item {
            owner: random.random_range(0..50),
            price: pick(random, &[price, price, price, price, i64::MIN, i64::MAX]),
            stock: pick(random, &[Some(stock), None]),
            label: pick(random, &["", "a", "A", "ab", "B"]).to_owned(),
            is_hidden: random.random_bool(0.2),
            note: "n".repeat(note_bytes),
        };
        shop::ITEMS.put(&mut store, &id, &item);
    }
    store
}

fn store_of(items: i32, note_bytes: usize) -> MemoryStore {
    filled_store(&mut StdRng::seed_from_u64(1), items, note_bytes)
}

impl Shop {
    /// Returns the tables with the shortcuts, and their model. The host has only begun to build the
    /// indexes with the tags in `incomplete`.
    fn with_model(mut store: MemoryStore, incomplete: &[u8]) -> [Arc<Self>; 2] {
        for tag in incomplete {
            store.delete_range(&[*tag], &[*tag + 1]);
        }
        store.put(INCOMPLETE_INDEXES, incomplete);
        [true, false].map(|has_shortcuts| {
            let (store, incomplete) = (store.clone(), incomplete.to_vec());
            let (has_old_sdk, pages) = (AtomicBool::new(false), Mutex::default());
            Arc::new(Self { store, incomplete, has_shortcuts, has_old_sdk, pages })
        })
    }

    fn answer(self: &Arc<Self>, sql: &str) -> Vec<String> {
        self.pages.lock().clear();
        match select(sql, &scope(), self.clone(), &Limits::default(), &Cancel::default()) {
            Ok(rows) => shown(&rows),
            Err(failure) => panic!("{sql}: {failure}"),
        }
    }

    /// Returns the number of calls of the module for the last query.
    fn calls(&self) -> usize {
        self.pages.lock().len()
    }

    /// Returns the rows that the module has returned for the last query.
    fn read_rows(&self) -> Vec<Vec<Value>> {
        self.pages.lock().concat()
    }
}

fn random_condition(random: &mut StdRng) -> String {
    let column = pick(random, &["i.id", "i.owner", "i.price", "i.stock"]);
    let value = pick(random, &["-3", "0", "2", "17", "2.0", "1.5", "'2'", "5000000000", "NULL"]);
    match random.random_range(0..10u32) {
        0 => format!("i.label = '{}'", pick(random, &["a", "B", ""])),
        1 => format!("{column} IN (1, 2, {value})"),
        2 => format!("({column} = {value} OR i.price = 3)"),
        3 => format!("{column} IS {}", pick(random, &["NULL", "NOT NULL"])),
        4 => random_text_condition(random, &["i.label"]),
        _ => format!("{column} {} {value}", pick(random, &["=", "=", "<", "<=", ">", ">="])),
    }
}

/// Returns a query with only one right answer: rows that tie in its order look the same.
fn random_query(random: &mut StdRng) -> String {
    const COLUMNS: [&str; 7] =
        ["i.id", "i.owner", "i.owner", "i.price", "i.price", "i.stock", "i.label"];
    let mut rows = String::from("FROM items i");
    rows += pick(random, &["", "", "", "", " JOIN owners o ON o.id = i.owner"]);
    for word in ["WHERE", "AND"].into_iter().take(random.random_range(0..3)) {
        rows += &format!(" {word} {}", random_condition(random));
    }

    let (first, second) = (pick(random, &COLUMNS), pick(random, &COLUMNS));
    let way = pick(random, &["", " DESC"]);
    let other_way = pick(random, &[way, way, " DESC"]);
    let limit = pick(random, &["", " LIMIT 1", " LIMIT 10", " LIMIT 40, 5"]);
    let order = format!("ORDER BY {first}{way}");
    match random.random_range(0..7u32) {
        0 => format!("SELECT {}({first}) {rows}", pick(random, &["MIN", "MAX", "COUNT"])),
        1 => format!("SELECT {first}, COUNT(*), SUM(i.stock) {rows} GROUP BY 1 {order}{limit}"),
        2 => format!("SELECT DISTINCT {first} {rows} {order}{limit}"),
        3 => format!("SELECT {first} {rows} {order}{limit}"),
        4 => format!("SELECT {first}, {second} {rows} {order}, {second}{other_way}{limit}"),
        5 => format!("SELECT * {rows} {order}, i.id{other_way}{limit}"),
        _ => format!(
            "SELECT p.id, (SELECT MAX({first}) {rows} {} i.owner = p.id) FROM owners p ORDER BY 1",
            if rows.contains("WHERE") { "AND" } else { "WHERE" }
        ),
    }
}

#[test]
fn random_queries_give_the_same_rows_with_and_without_the_shortcuts() {
    for (seed, incomplete) in [(1, &[][..]), (2, &[]), (3, &[2]), (4, &[3, 4]), (5, &[2, 3, 4, 5])]
    {
        let random = &mut StdRng::seed_from_u64(seed);
        let [shop, model] = Shop::with_model(filled_store(random, 400, 1), incomplete);
        for _ in 0..100 {
            let sql = random_query(random);
            assert_eq!(shop.answer(&sql), model.answer(&sql), "seed {seed}: {sql}");
        }
    }
}

fn random_text(random: &mut StdRng) -> String {
    (0..random.random_range(1..4u32)).map(|_| pick(random, &PIECES)).collect()
}

fn random_uuid(random: &mut StdRng) -> Uuid {
    Uuid::from_bytes([pick(random, &[0x00, 0x1f, 0x9a, 0xa0, 0xc3, 0xff]); 16])
}

fn store_of_texts(random: &mut StdRng) -> MemoryStore {
    let mut store = MemoryStore::default();
    for _ in 0..150 {
        let nick = random_text(random);
        let person = Person {
            name: random_text(random),
            nick: if random.random_bool(0.7) { Some(nick) } else { None },
            token: random_uuid(random),
            serial: pick(random, &[1, 9, 10, 100]),
            team: random.random_range(0..4),
            is_hidden: random.random_bool(0.2),
        };
        shop::PEOPLE.put(&mut store, &random_text(random), &person);

        let mut path = random_text(random).into_bytes();
        path.truncate(3);
        shop::FILES.put(&mut store, &(random_uuid(random), path), &pick(random, &[9, u64::MAX]));
    }
    store
}

fn random_text_condition(random: &mut StdRng, columns: &[&str]) -> String {
    let column = pick(random, columns);
    let collation =
        pick(random, &["", "", "", " COLLATE utf8mb4_general_ci", " COLLATE utf8mb4_bin"]);
    let operator = pick(random, &["=", "<", "<=", ">", ">="]);
    let [mut text, other] = [(); 2].map(|()| random_text(random).replace('\0', "\\0"));
    // SQLite ends a comparison that ignores case at the first NUL, and a lookup does not.
    if operator == "=" && collation.ends_with("_ci") {
        text = text.replace("\\0", "");
    }
    if ["token", "folder"].contains(&column) {
        let uuid = random_uuid(random).to_string();
        text = if random.random_bool(0.7) { uuid } else { uuid.to_uppercase() };
    }
    match random.random_range(0..9u32) {
        0 => format!("{column}{collation} LIKE '{text}{}'", pick(random, &["%", "_%", "\\%", ""])),
        1 => format!("({column} LIKE '{text}%' OR {column} > '{other}')"),
        2 => format!("{column} {} '{text}%'", pick(random, &["LIKE", "NOT LIKE"])),
        3 => format!("{column} BETWEEN '{text}' AND '{other}'{collation}"),
        4 => {
            let numbers = ["2", "1.5", "NULL", "x'ff'", "CAST(10 AS SIGNED)"];
            format!("{column} {} {}", pick(random, &["<", ">="]), pick(random, &numbers))
        }
        5 => format!("'{text}'{collation} {operator} {column}"),
        _ => format!("{column}{collation} {operator} '{text}'"),
    }
}

/// Returns a query of texts, UUIDs or bytes that has only one right answer.
fn random_text_query(random: &mut StdRng) -> String {
    const OF_PEOPLE: &[&str] = &["email", "name", "name", "nick", "token", "serial", "team"];
    const OF_FILES: &[&str] = &["folder", "path"];
    let people = ("people", OF_PEOPLE, "email");
    let (table, columns, key) =
        pick(random, &[people, people, ("files", OF_FILES, "folder, path")]);
    let mut rows = format!("FROM {table} WHERE TRUE");
    if table == "people" && random.random_bool(0.2) {
        rows += " AND team = 2";
    }
    for _ in 0..random.random_range(0..3u32) {
        rows += &format!(" AND {}", random_text_condition(random, columns));
    }

    let (first, second) = (pick(random, columns), pick(random, columns));
    let way = pick(random, &["", " DESC"]);
    let limit = pick(random, &["", " LIMIT 1", " LIMIT 10", " LIMIT 40, 5"]);
    let order = format!("ORDER BY {first}{way}");
    match random.random_range(0..6u32) {
        0 => format!("SELECT {}({first}) {rows}", pick(random, &["MIN", "MAX", "COUNT"])),
        1 => format!("SELECT {first}, COUNT(*) {rows} GROUP BY 1 {order}{limit}"),
        2 => format!("SELECT DISTINCT {first} {rows} {order}{limit}"),
        3 => format!("SELECT {first} {rows} {order}{limit}"),
        4 => format!("SELECT {first}, {second} {rows} {order}, {second}{way}{limit}"),
        _ => format!("SELECT * {rows} ORDER BY {first} COLLATE utf8mb4_general_ci, {key}{limit}"),
    }
}

#[test]
fn random_queries_of_texts_give_the_same_rows_with_and_without_the_shortcuts() {
    for (seed, incomplete, has_old_sdk) in [
        (1, &[][..], false),
        (2, &[], false),
        (3, &[10], false),
        (4, &[11, 12, 14], false),
        (5, &[], true),
    ] {
        let random = &mut StdRng::seed_from_u64(seed);
        let [shop, model] = Shop::with_model(store_of_texts(random), incomplete);
        shop.has_old_sdk.store(has_old_sdk, Ordering::Relaxed);
        for _ in 0..200 {
            let sql = random_text_query(random);
            assert_eq!(shop.answer(&sql), model.answer(&sql), "seed {seed}: {sql}");
        }
    }
}

#[test]
fn a_join_bounds_texts_only_where_it_compares_their_bytes() {
    let [shop, model] = Shop::with_model(store_of_texts(&mut StdRng::seed_from_u64(1)), &[]);
    for operator in ["<", ">="] {
        for other in ["f.path", "f.folder", "f.value", "f.path COLLATE utf8mb4_general_ci"] {
            let join = "SELECT COUNT(*) FROM files f CROSS JOIN people p";
            for sql in [
                format!("{join} WHERE p.name {operator} {other}"),
                format!("{join} WHERE {other} {operator} p.email"),
            ] {
                assert_eq!(shop.answer(&sql), model.answer(&sql), "{sql}");
            }
        }
    }
}

#[test]
fn a_range_or_the_first_rows_of_texts_read_few_rows() {
    let mut store = MemoryStore::default();
    for number in 0..2000u32 {
        let token = Uuid::from_u128(u128::from(number));
        let name = format!("n{:04}", 1999 - number);
        let nick = Some(name.clone());
        let person = Person { name, nick, token, serial: 0, team: number % 2, is_hidden: false };
        shop::PEOPLE.put(&mut store, &format!("e{number:04}"), &person);
        shop::FILES.put(&mut store, &(Uuid::nil(), number.to_be_bytes().to_vec()), &0);
    }
    let [shop, model] = Shop::with_model(store, &[]);
    let nil = Uuid::nil();
    for sql in [
        "SELECT * FROM people ORDER BY name DESC LIMIT 10",
        "SELECT MIN(name) FROM people",
        "SELECT MAX(email) FROM people",
        "SELECT * FROM people WHERE email > 'e1000' ORDER BY email LIMIT 10",
        "SELECT * FROM people WHERE (name, email) > ('n1000', 'e') ORDER BY name, email LIMIT 10",
        "SELECT COUNT(*) FROM people WHERE name BETWEEN 'n1000' AND 'n1010'",
        "SELECT nick FROM people WHERE nick < 'n1' ORDER BY nick DESC LIMIT 10",
        "SELECT email FROM people WHERE name LIKE 'n100%' ORDER BY email LIMIT 5",
        "SELECT nick FROM people WHERE nick LIKE 'n1%' ORDER BY nick DESC LIMIT 10",
        "SELECT name FROM people WHERE team = 1 ORDER BY name DESC LIMIT 10",
        "SELECT team FROM people WHERE name > 'a' ORDER BY team LIMIT 10",
        "SELECT MAX(token) FROM people",
        format!("SELECT COUNT(*) FROM people WHERE token <= '{nil}'").as_str(),
        format!("SELECT path FROM files WHERE folder = '{nil}' ORDER BY path DESC LIMIT 10")
            .as_str(),
    ] {
        assert_eq!(shop.answer(sql), model.answer(sql), "{sql}");
        assert!(shop.read_rows().len() <= 32, "{sql}: {} rows", shop.read_rows().len());
    }
}

#[test]
fn the_first_rows_by_a_key_or_an_index_take_one_small_page() {
    let [shop, model] = Shop::with_model(store_of(2000, 1), &[]);
    for sql in [
        "SELECT id FROM items ORDER BY id LIMIT 10",
        "SELECT id FROM items WHERE id < 7 ORDER BY id DESC LIMIT 10",
        "SELECT MIN(id) FROM items",
        "SELECT price FROM items ORDER BY price LIMIT 10",
        "SELECT * FROM items ORDER BY price DESC, id DESC LIMIT 10",
        "SELECT owner, price FROM items ORDER BY owner DESC, price DESC LIMIT 10",
        "SELECT price FROM items WHERE owner = 7 ORDER BY price DESC LIMIT 3",
        "SELECT stock FROM items WHERE stock > -3 ORDER BY stock LIMIT 10",
        "SELECT MIN(price) FROM items",
        "SELECT MAX(owner) + 1 FROM items",
    ] {
        assert_eq!(shop.answer(sql), model.answer(sql), "{sql}");
        assert_eq!(shop.calls(), 1, "{sql}");
        assert!(shop.read_rows().len() <= 32, "{sql}");
    }
}

#[test]
fn a_statement_that_needs_all_rows_reads_them_by_the_key() {
    let [shop, _] = Shop::with_model(store_of(100, 1), &[]);
    for sql in [
        "SELECT id FROM items ORDER BY price",
        "SELECT owner, MAX(price) FROM items GROUP BY owner ORDER BY owner",
        "SELECT owner FROM items GROUP BY owner ORDER BY COUNT(*) LIMIT 1",
    ] {
        shop.answer(sql);
        let id = |row: &Vec<Value>| string(&row[0]).parse::<i32>().unwrap();
        assert!(shop.read_rows().iter().map(id).is_sorted(), "{sql}");
    }
}

#[test]
fn an_index_that_begins_like_the_key_gives_its_rows_in_order() {
    let mut store = MemoryStore::default();
    for (id, region) in [(1, 9), (2, 3), (3, 5)] {
        shop::RENTERS.put(&mut store, &(1, id), &Owner { region, name: String::new() });
    }
    let [shop, _] = Shop::with_model(store, &[]);
    assert_eq!(shop.answer("SELECT id FROM renters ORDER BY shelf, region LIMIT 1"), ["2"]);
}

#[test]
fn an_index_keeps_descending_after_large_rows_have_filled_a_page() {
    let [shop, model] = Shop::with_model(store_of(40, 50_000), &[]);
    let sql = "SELECT id, LENGTH(note) FROM items ORDER BY price DESC, id DESC LIMIT 100";
    assert_eq!(shop.answer(sql), model.answer(sql));
    assert!(shop.calls() > 2);
}

#[test]
fn a_join_with_a_small_table_does_not_call_the_module_for_each_row() {
    let [shop, model] = Shop::with_model(store_of(4000, 1), &[]);
    let sql = "SELECT o.region, COUNT(*), SUM(i.stock) FROM items i \
               LEFT JOIN owners o ON o.id = i.owner GROUP BY 1 ORDER BY 1";
    assert_eq!(shop.answer(sql), model.answer(sql));
    // The two pages of the owners are read along with 512 of about 3,200 lookups.
    assert!(shop.calls() < 550, "{} calls", shop.calls());
}

#[test]
fn a_few_lookups_of_integers_read_no_other_rows() {
    let [shop, _] = Shop::with_model(store_of(2000, 1), &[]);
    let ids = Vec::from_iter((0..100).map(|id: i32| id.to_string())).join(", ");
    let found = shop.answer(&format!("SELECT id FROM items WHERE id IN ({ids})"));
    assert_eq!((shop.calls(), shop.read_rows().len()), (100, found.len()));
}

#[test]
fn random_lookups_give_the_same_rows_after_a_pass_has_gathered_them() {
    // Each of the 1,600 pairs of owners looks up items, so the pass completes early.
    const PAIRS: &str = "owners a CROSS JOIN owners b";
    for (seed, incomplete) in [(1, &[][..]), (2, &[2, 3, 4, 5])] {
        let random = &mut StdRng::seed_from_u64(seed);
        let [shop, model] = Shop::with_model(filled_store(random, 60, 1), incomplete);
        for _ in 0..12 {
            let column = pick(random, &["i.id", "i.owner", "i.price", "i.stock"]);
            let value = pick(random, &["b.id + a.region", "b.region - a.region", "b.id / 2"]);
            let condition = format!("{column} = {value} AND {}", random_condition(random));
            let first =
                format!("SELECT i.id FROM items i WHERE {condition} ORDER BY i.price, i.id");
            let joined = format!("{PAIRS} LEFT JOIN items i ON {condition}");
            let sql = if random.random_bool(0.5) {
                format!("SELECT COUNT(*), COUNT(i.label), SUM(i.id * b.id) FROM {joined}")
            } else {
                format!("SELECT ({first} LIMIT 1) FROM {PAIRS} ORDER BY a.id, b.id")
            };
            assert_eq!(shop.answer(&sql), model.answer(&sql), "seed {seed}: {sql}");
        }
    }
}

#[test]
fn the_module_returns_the_key_and_the_columns_in_use() {
    let [shop, model] = Shop::with_model(store_of(100, 1), &[]);
    for (sql, wanted) in [
        ("SELECT COUNT(*) FROM items", &[0][..]),
        ("SELECT COUNT(*) FROM owners", &[0]),
        ("SELECT SUM(owner) FROM items WHERE label <> 'a'", &[0, 1, 4]),
        ("SELECT * FROM owners", &[0, 1, 2]),
    ] {
        assert_eq!(shop.answer(sql), model.answer(sql), "{sql}");
        for row in shop.read_rows() {
            let present = (0..row.len()).filter(|at| row[*at] != Value::Null);
            assert_eq!(Vec::from_iter(present), wanted, "{sql}");
        }
    }
}
