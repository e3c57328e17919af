//! Feeds arbitrary bytes to the parsers that we wrote. No input may cause a panic, and what a parser
//! has accepted must be written so that it is read again. `make fuzz` runs each function.

mod mysql;

use catalog_format::metadata::{Commit, NewTable, NewView, Table, View, plain};
use quorate_avro::{Budget, lists};
use quorate_lake::{manifests, metadata::Metadata};

pub use self::mysql::mysql;
use self::mysql::{access, query};

const LOCATION: &str = "s3://bucket/lake/shop/orders";
const UUID: &str = "9c12d441-03fe-4693-9a96-a0705ddf69c1";
const NOW_MS: i64 = 1_800_000_000_000;
/// The maximum size of a decompressed document, in bytes.
const PLAIN_BYTES_MAX: usize = 1 << 20;

/// Reads statements.
///
/// # Panics
/// If the text of a parsed statement is another statement.
pub fn sql(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    let _ = (quorate_sql::split(text), quorate_sql::is_query(text), quorate_sql::redacted(text));
    let _ = (quorate_sql::host_statement(text), quorate_sql::bind(text, &["1".to_owned()]));
    if let Ok(statement) = quorate_sql::catalog_statement(text) {
        let written = statement.to_string();
        let again = quorate_sql::catalog_statement(&written).map(|again| again.to_string());
        assert_eq!(again.as_ref(), Ok(&written), "{text}");
    }
}

/// Reads a metadata document, or the request that creates one. After a zero byte, a commit to it
/// may follow.
///
/// # Panics
/// If the catalog writes a document that it cannot read.
pub fn metadata(input: &[u8]) {
    let _ = (plain(input, PLAIN_BYTES_MAX), Commit::parse_transaction(input));
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let document = parts.next().unwrap_or_default();
    let commit = parts.next().and_then(|body| Commit::parse(body).ok());
    let _ = Metadata::parse(document);
    let mut tables =
        vec![NewTable::parse(document).and_then(|new| new.build(LOCATION, UUID, NOW_MS))];
    let table = Table::parse(document).and_then(|table| table.check().map(|()| table));
    let mut views =
        vec![NewView::parse(document).and_then(|new| new.build(LOCATION, UUID, NOW_MS))];
    let view = View::parse(document).and_then(|view| view.check().map(|()| view));
    if let Some(commit) = &commit {
        tables.push(commit.create(LOCATION, UUID, NOW_MS, Default::default()));
        tables
            .extend(table.iter().filter_map(|it| commit.change(it, LOCATION, NOW_MS).transpose()));
        views.extend(view.iter().filter_map(|it| commit.change_view(it, NOW_MS).transpose()));
    }
    for written in tables.into_iter().chain([table]).flatten().flat_map(|table| table.to_json()) {
        assert_eq!(Table::parse(&written).err(), None, "{}", written.escape_ascii());
    }
    for written in views.into_iter().chain([view]).flatten().map(|view| view.to_json()) {
        assert_eq!(View::parse(&written).err(), None, "{}", written.escape_ascii());
    }
}

/// Reads the fields of a manifest, and a manifest list, which it writes again.
pub fn avro(input: &[u8]) {
    /// The ids of `status` and `file_path` in a manifest.
    const FIELDS: [i64; 2] = [0, 100];
    let _ = manifests::list(input);
    let _ = quorate_lake::avro::read(input, FIELDS, |_| Ok(()));
    let (mut budget, mut writer) = (Budget::small(1 << 20), lists::Writer::new(3, [0; 16]));
    if lists::read(input, &mut budget, |entry| writer.add(entry)).is_ok() {
        let written = writer.list(&[]).expect("a list can be compressed");
        let mut budget = Budget::small(1 << 30);
        lists::read(&written, &mut budget, |_| Ok(())).expect("a written list can be read");
    }
}
