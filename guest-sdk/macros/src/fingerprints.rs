//! Hashes the source that gives stored bytes their meaning where no layout describes them: an
//! encoding by hand, a table outside of the `mod`, and the decoding of jobs without a queue. Also
//! hashes the source that decides who sees a row.
//!
//! The host asks for the approval token if such a hash changes. Where the macro recognises the
//! code, its hash covers the [definitions](crate::definitions) that this code uses, so that other
//! edits need no token. Everywhere else, the hash of the whole source counts.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Expr, ExprLit, Item, Lit, Type};

use crate::definitions::{Definitions, Words, has_attribute, words};
use crate::tables::{plain_name, type_name};

const TABLES: [&str; 2] = ["Table", "IndexedTable"];
/// The methods by which code uses the store without a table.
const STORE_METHODS: [&str; 4] = ["get", "get_many", "scan", "put"];
/// The beginnings of the names by which code turns bytes into values.
const DECODERS: [&str; 9] = [
    "unpack",
    "decode",
    "deserialize",
    "Reader",
    "parse",
    "from_slice",
    "from_be_",
    "from_le_",
    "from_utf8",
];

/// The fields of `service::Sources`.
#[derive(Default)]
pub struct Fingerprints {
    whole: u64,
    encodings: BTreeMap<String, u64>,
    other_tables: BTreeMap<u8, u64>,
    has_other_rows: bool,
    job_decoder: Option<u64>,
    visibility_helpers: BTreeMap<String, u64>,
}

impl Fingerprints {
    pub fn of(files: &[syn::File]) -> Self {
        let source = Definitions::of(files);
        let whole = hash(&Vec::from_iter(source.items.iter().map(|(item, _)| words(item))));
        let mut found = Self { whole, ..Self::default() };
        let hash_with_definitions = |code: &[Words]| {
            hash(source.used_by(code).into_iter().map(|definition| &definition.words).chain(code))
        };

        // Two types with one name get no hash of their own: a path may choose between them.
        let parameters = if source.has_generic_encoding { &source.types[..] } else { &[] };
        for name in source.encoded_types.iter().chain(parameters) {
            if source.types.iter().filter(|other| *other == name).count() <= 1 {
                found.encodings.insert(name.clone(), hash_with_definitions(&[vec![name.clone()]]));
            }
        }

        let mut tables = BTreeMap::<u8, Vec<Words>>::new();
        let mut job_hooks = Vec::new();
        for (item, is_of_service) in &source.items {
            if let Some((table, function)) = visibility(item) {
                let helpers = source.used_by(&[function]);
                found.visibility_helpers.insert(table, hash(helpers.iter().map(|it| &it.words)));
            }
            match (item, table_constant(item)) {
                // The layout has the constants of the `mod`, and the host watches the migration.
                (Item::Const(_), Some(_)) if *is_of_service => continue,
                (Item::Fn(it), _) if has_attribute(&it.attrs, "migrate") => continue,
                (_, Some((table_type, Some(tag)))) => {
                    tables.entry(tag).or_default().push(words(table_type))
                }
                _ => found.has_other_rows |= may_use_other_rows(item),
            }
            if matches!(item, Item::Fn(it) if has_attribute(&it.attrs, "run_job")) {
                job_hooks.push(words(item));
            }
        }
        found.other_tables =
            tables.iter().map(|(tag, types)| (*tag, hash_with_definitions(types))).collect();

        // Only the statements that decode count, so that the repair of a job needs no token.
        let called = source.used_by(&job_hooks).into_iter().filter(|it| it.is_function);
        let functions = called.map(|definition| &definition.words).chain(&job_hooks);
        let statements =
            functions.flat_map(|it| it.split(|word| matches!(&word[..], ";" | "{" | "}")));
        let is_decoder = |word: &String| DECODERS.iter().any(|start| word.starts_with(start));
        let decodings = statements.filter(|statement| statement.iter().any(is_decoder));
        let decodings: Vec<_> = decodings.map(<[String]>::to_vec).collect();
        found.job_decoder = (!job_hooks.is_empty()).then(|| hash_with_definitions(&decodings));
        found
    }

    /// Returns the expression of the type `service::Sources`.
    pub fn expression(&self) -> TokenStream {
        let Self { whole, has_other_rows, .. } = self;
        let encodings = self.encodings.iter().map(|(name, hash)| quote!((#name, #hash)));
        let other_tables = self.other_tables.iter().map(|(tag, hash)| quote!((#tag, #hash)));
        let job_decoder = crate::store::optional(self.job_decoder.map(|it| quote!(#it)).as_ref());
        let helpers = self.visibility_helpers.iter().map(|(name, hash)| quote!((#name, #hash)));
        quote!(::quorate_guest::service::Sources {
            whole: ::core::option::Option::Some(#whole),
            encodings: &[#(#encodings),*],
            other_tables: &[#(#other_tables),*],
            has_other_rows: #has_other_rows,
            job_decoder: #job_decoder,
            visibility_helpers: &[#(#helpers),*],
        })
    }
}

/// Returns the name of a table with the option `visible`, and the words from that option on.
fn visibility(item: &Item) -> Option<(String, Words)> {
    let Item::Const(constant) = item else { return None };
    let mut options = words(&constant.attrs.iter().find(|it| it.path().is_ident("table"))?.meta);
    let start = options.iter().position(|word| word == "visible")?;
    Some((plain_name(&constant.ident).to_ascii_lowercase(), options.split_off(start)))
}

/// Returns the type of a constant such as `const ROWS: Table<K, V> = Table::new(7)`, and its tag if
/// that is a literal.
fn table_constant(item: &Item) -> Option<(&Type, Option<u8>)> {
    let (table_type, value) = match item {
        Item::Const(it) => (&*it.ty, &*it.expr),
        Item::Static(it) => (&*it.ty, &*it.expr),
        _ => return None,
    };
    let name = type_name(table_type)?;
    let first_argument = if let Expr::Call(call) = value { call.args.first() } else { None };
    let tag = match first_argument {
        Some(Expr::Lit(ExprLit { lit: Lit::Int(tag), .. })) => tag.base10_parse().ok(),
        _ => None,
    };
    TABLES.iter().any(|table| name == table).then_some((table_type, tag))
}

/// Returns whether an item names the type of a table, or uses the store without a table. A
/// reference such as `&Table<K, V>` only borrows a table that is made elsewhere.
fn may_use_other_rows(item: &Item) -> bool {
    let all = words(item);
    let all: Vec<&str> = all.iter().map(String::as_str).collect();
    let is_found = |three: &[&str]| match three {
        [before, name, _] if TABLES.contains(name) => *before != "&",
        ["store", ".", method] => STORE_METHODS.contains(method),
        [":", "range" | "prefix", "("] => true,
        _ => false,
    };
    !matches!(item, Item::Use(_)) && all.windows(3).any(is_found)
}

/// Returns FNV-1a, because the hash of the standard library may change with the compiler.
pub fn hash<'c>(code: impl IntoIterator<Item = &'c Words>) -> u64 {
    let sorted = BTreeSet::from_iter(code);
    let bytes = sorted.into_iter().flatten().flat_map(|word| word.bytes().chain([0]));
    let step = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.fold(0xcbf2_9ce4_8422_2325, step)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "
        use old::Cents;
        struct Money(u64, Cents);
        impl Money { fn cents(&self) -> u64 { self.0 } fn shown(&self) -> u8 { 1 } }
        impl Display for Money { fn fmt(&self) { \"euros\" } }
        impl Codec for Money { fn encode(&self, out: &mut Writer) { write(self.cents(), out) } }
        fn write(cents: u64, out: &mut Writer) { out.unsigned(cents) }
        macro_rules! id { ($name:ident, $of:ty) => { impl Key for $name { const SIZE: u8 = 4; } } }
        id!(UserId, u32);
        struct Payment { amount: u16 }
        struct Note { text: String }
        impl Note { fn new() -> u8 { 5 } }
        const NOTES: Table<u8, Note> = Table::new(9);
        fn count(table: &Table<u8, Note>) {}
        #[service]
        mod bank {
            const ROWS: Table<u32, bool> = Table::new(1);
            #[run_job]
            fn run(payload: &[u8]) { let payment = read(payload); pay(payment, 2); }
            fn read(payload: &[u8]) -> Payment { Payment::unpack(payload).unwrap() }
        }";

    fn of(source: &str) -> Fingerprints {
        Fingerprints::of(&[syn::parse_file(source).expect("the source is Rust")])
    }

    /// Returns the names of the fingerprints that an edit changes, apart from that of the whole.
    fn changed_by(old: &str, new: &str) -> Vec<String> {
        assert!(SOURCE.contains(old), "{old}");
        let named = |found: Fingerprints| {
            assert!(!found.has_other_rows);
            let jobs = found.job_decoder.expect("the source has a #[run_job]");
            let others = [("notes".to_owned(), found.other_tables[&9]), ("jobs".to_owned(), jobs)];
            Vec::from_iter(found.encodings.into_iter().chain(others))
        };
        let (before, after) = (named(of(SOURCE)), named(of(&SOURCE.replacen(old, new, 1))));
        before.into_iter().filter(|it| !after.contains(it)).map(|(name, _)| name).collect()
    }

    #[test]
    fn a_fingerprint_changes_with_each_definition_that_its_code_uses() {
        assert_eq!(changed_by("Money(u64", "Money(i64"), ["Money"]);
        assert_eq!(changed_by("{ self.0 }", "{ self.0 * 100 }"), ["Money"]);
        assert_eq!(changed_by("out.unsigned", "out.signed"), ["Money"]);
        assert_eq!(changed_by("use old::", "use new::"), ["Money"]);
        assert_eq!(changed_by("UserId, u32", "UserId, i32"), ["UserId"]);
        assert_eq!(changed_by("u8 = 4", "u8 = 8"), ["UserId"]);
        assert_eq!(changed_by("text: String", "text: u8"), ["notes"]);
        assert_eq!(changed_by("amount: u16", "amount: i32"), ["jobs"]);
    }

    #[test]
    fn comments_other_methods_declared_tables_and_the_work_of_a_job_change_no_fingerprint() {
        for (old, new) in [
            ("struct Money(u64", "/// Cents.\n#[derive(Debug)] pub(crate) struct Money(pub u64"),
            ("-> u8 { 1 }", "-> u8 { 2 }"),
            ("-> u8 { 5 }", "-> u8 { 6 }"),
            ("euros", "EUR"),
            ("Table<u32, bool>", "Table<u32, u8>"),
            ("pay(payment, 2)", "pay(payment, 3)"),
        ] {
            assert_eq!(changed_by(old, new), [""; 0], "{new}");
        }
    }

    #[test]
    fn the_fingerprint_of_a_function_visible_covers_its_helpers_and_no_other_code() {
        let source = "fn owns(user: u64, row: &Note) -> bool { row.user == user }
            fn other() -> u8 { 1 }
            #[service] mod bank {
                #[table(id, visible = |context, _, row| owns(context.caller.id, row))]
                const NOTES: Table<u32, Note> = Table::new(1);
            }";
        let edited = |old, new| of(&source.replace(old, new)).visibility_helpers["notes"];
        assert_eq!(edited("{ 1 }", "{ 2 }"), of(source).visibility_helpers["notes"]);
        assert_ne!(edited("== user", "!= user"), of(source).visibility_helpers["notes"]);
    }

    #[test]
    fn the_whole_source_stands_for_rows_that_no_plain_constant_declares() {
        for source in [
            "type Rows = Table<u8, Note>; const ROWS: Rows = Rows::new(1);",
            "fn rows() -> Table<u8, Note> { Table::new(1) }",
            "struct Tables { rows: IndexedTable<u8, Note> }",
            "const ROWS: Table<u8, Note> = Table::new(FIRST + 1);",
            "#[service] mod bank { const SHARDS: [Table<u8, Note>; 1] = [Table::new(1)]; }",
            "fn save(note: Note) { store.put(b\"key\", &note.pack()) }",
        ] {
            let [old, new] = ["u64", "i64"].map(|it| of(&format!("struct Note({it}); {source}")));
            assert!(old.has_other_rows && old.whole != new.whole, "{source}");
        }
    }

    #[test]
    fn a_generic_encoding_gives_each_type_a_fingerprint_unless_its_name_is_ambiguous() {
        let source = "struct Json<T>(T); impl<T> Codec for Json<T> {} struct Note(u8);
            mod old { struct Cents(u64); } mod new { struct Cents(i64); }";
        assert_eq!(Vec::from_iter(of(source).encodings.into_keys()), ["Json", "Note"]);
    }
}
