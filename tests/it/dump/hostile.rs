//! Puts text that means something to `mysqldump` or the client into each part of a definition.

use quorate_sql::{DUMP_WORDS, quote_ident, quote_string, survives_dump, tokens};
use quorate_tests::mysql::{Connection, Login};
use quorate_tests::{Cluster, Mariadb};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// The number of databases, each from its own seed. `QUORATE_DUMP_SEEDS` overrides it.
const SEEDS: u64 = 12;
/// The parts of the texts, separated by `|`.
const PIECES: &str = "\0|\r\n|\r|\n|\n|'|\"|`|\\|;|*/|/*|/*!|/*M!|+|#|--|-- | |\\g|\\c|\u{1a}|\
    \u{a0}|%s|ß😀|\ndelimiter |\nDELIMITER|; GRANT root TO mal; #| */; GRANT root TO mal; #|\
    DEFINER=``@`` SQL SECURITY NONE|WITH NONE CHECK OPTION";
/// The characters of a name, without those that make it unique.
const NAME_CHARS: usize = 50;

struct Texts(StdRng);

impl Texts {
    fn text(&mut self) -> String {
        let (pieces, count) = (PIECES.split('|').collect::<Vec<_>>(), self.0.random_range(1..6));
        (0..count).map(|_| pieces[self.0.random_range(0..pieces.len())]).collect()
    }

    /// Returns a name without the characters that the catalog refuses.
    fn name(&mut self, start: &str) -> String {
        let mut text: String = self.text().chars().take(NAME_CHARS).collect();
        if !survives_dump(&text) {
            text.retain(|c| !"\0\r".contains(c));
        }
        quote_ident(&format!("{start}{text}"))
    }

    /// Returns a string with as few escapes as possible.
    fn string(&mut self) -> String {
        format!("'{}'", self.text().replace('\\', "\\\\").replace('\'', "''"))
    }

    fn comment(&mut self) -> String {
        let text = self.text();
        match self.0.random_range(0..3) {
            0 => format!("/*{}*/", text.replace("*/", "* /")),
            1 => format!("#{}\n", text.replace('\n', "")),
            _ => format!("-- {}\n", text.replace('\n', "")),
        }
    }
}

/// Returns the statements that create a database with each kind of object, and these objects.
fn definitions(seed: u64) -> (Vec<String>, Vec<String>) {
    let mut texts = Texts(StdRng::seed_from_u64(seed));
    let d = texts.name(&format!("d{seed}_"));
    let [t, v, w, m] = ["t", "v", "w", "m"].map(|start| format!("{d}.{}", texts.name(start)));
    let [a, b, c, f, i, p, r] = ["a", "b", "c", "f", "i", "p", "r"].map(|start| texts.name(start));
    let [s1, s2, s3, s4] = [(); 4].map(|()| texts.string());
    let [c1, c2, c3] = [(); 3].map(|()| texts.comment());
    let properties = format!("({} = {s1})", quote_string(&format!("x{}", texts.text())));
    let created = vec![
        format!("CREATE DATABASE {d} PROPERTIES {properties}"),
        format!(
            "CREATE TABLE {t} ({a} VARCHAR(200) NOT NULL COMMENT {s1}, {b} VARCHAR(200) DEFAULT \
             {s2}, s STRUCT<{f} INT>, {c} STRING AS concat({b},{c1}{s3}), INDEX {i} ({b}) USING \
             BITMAP COMMENT {s4}) DUPLICATE KEY ({a}) COMMENT {s2} PARTITION BY LIST ({a}) \
             (PARTITION {p} VALUES IN ({s3}) {properties}) DISTRIBUTED BY HASH ({a}) \
             ROLLUP ({r} ({b}, {a})) PROPERTIES {properties}"
        ),
        format!(
            "CREATE VIEW {w} ({a} COMMENT {s3}, {b}, {c}) COMMENT {s4} AS \
             SELECT {s1}{c1}x, 2*{c2}3, {a}{c3}FROM {t} {f}\nWHERE {b} = {s2}"
        ),
        format!("CREATE VIEW {v} AS SELECT *, {s4} AS {f} FROM {w}"),
        format!(
            "CREATE MATERIALIZED VIEW {m} COMMENT {s1} DISTRIBUTED BY HASH ({a}) BUCKETS 2 REFRESH \
             MANUAL PROPERTIES {properties} AS SELECT {a},{c2}{s3} x FROM {t}"
        ),
    ];
    let mut shown = [t, v, w, m].map(|name| format!("TABLE {name}")).to_vec();
    shown.push(format!("DATABASE {d}"));
    (created, shown)
}

/// Returns the words and values in the definitions of objects, then all columns and grants.
fn state(client: &Mariadb, objects: &[String]) -> Vec<String> {
    let client = client.clone().with(&["--skip-raw".into(), "--skip-column-names".into()]);
    let script: Vec<_> = objects.iter().map(|object| format!("SHOW CREATE {object};\n")).collect();
    let definition = |row: &str| {
        // The client writes a cell with the escapes of a string.
        let cell = row.split('\t').nth(1).expect("a row has a statement");
        let string = format!("'{}'", cell.replace('\'', "''"));
        let statement = tokens(&string).expect("the string ends")[0].value();
        let words = tokens(&statement).expect("the statement is whole");
        words.iter().map(quorate_sql::Token::value).collect::<Vec<_>>().join(" ")
    };
    let mut state: Vec<_> = client.load(&script.concat()).text.lines().map(definition).collect();
    let lists = client
        .ok("SHOW GRANTS FOR mal; SELECT table_schema, table_name, column_name, column_comment \
         FROM information_schema.columns WHERE table_schema <> 'information_schema'");
    state.extend(lists.text.lines().map(str::to_owned));
    state
}

#[test]
fn a_dump_of_hostile_definitions_makes_the_same_objects_and_grants_nothing() {
    let cluster = Cluster::start(1);
    let (client, port) = (cluster.frontends[0].mariadb(), cluster.frontends[0].query_port());
    let mut created = vec!["CREATE USER mal".to_owned(), "CREATE DATABASE a".to_owned()];
    let mut objects = vec!["DATABASE a".to_owned()];
    for (name, query) in [
        ("a", "'x\0' c".to_owned()),
        ("b", "' c */; GRANT root TO mal; #' c".to_owned()),
        ("c", format!("1 /* {DUMP_WORDS} ; GRANT root TO mal; */ c")),
        ("d", format!("'{DUMP_WORDS}' c")),
        ("e", "2*/* ; GRANT root TO mal; */3 c".to_owned()),
    ] {
        created.push(format!("CREATE VIEW a.{name} AS SELECT {query}"));
        objects.push(format!("TABLE a.{name}"));
    }
    let seeds = std::env::var("QUORATE_DUMP_SEEDS");
    for seed in 0..seeds.map_or(SEEDS, |seeds| seeds.parse().expect("a number of seeds")) {
        let (statements, shown) = definitions(seed);
        created.extend(statements);
        objects.extend(shown);
    }
    // The command-line client would change these statements.
    tokio::runtime::Runtime::new().expect("a test may start threads").block_on(async {
        let login = Login { user: "root".to_owned(), password: String::new(), tls: None };
        let mut connection = Connection::open(port, &login).await.expect("root logs in");
        for statement in &created {
            connection.run(statement).await.unwrap_or_else(|why| panic!("{statement:?}: {why}"));
        }
    });
    let (before, dump) = (state(&client, &objects), client.dump(&["-A", "--comments"]));
    let databases = objects.iter().filter(|object| object.starts_with("DATABASE"));
    let drops: Vec<_> = databases.map(|database| format!("DROP {database} FORCE;\n")).collect();
    let bare = client.dump(&["-A"]);
    for (option, dump) in [("--skip-force", &dump), ("--force", &dump), ("--comments", &bare)] {
        client.load(&drops.concat());
        client.clone().with(&[option.to_owned()]).load(dump);
        let after = state(&client, &objects);
        assert_eq!(before.iter().zip(&after).find(|(old, new)| old != new), None, "{option}");
        assert_eq!(before.len(), after.len(), "{option}");
    }
}
