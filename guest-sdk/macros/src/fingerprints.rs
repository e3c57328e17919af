//! Hashes the source that gives stored bytes their meaning where no layout describes them: an
//! encoding by hand, a table outside of the `mod`, and the decoding of jobs without a queue.
//!
//! The host asks for the approval token if such a hash changes. So a hash covers all definitions
//! that the code names, directly or not, and nothing else. Names are not resolved: two items with
//! one name both count. Comments, formatting and the order of items do not count.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::{Attribute, ImplItem, Item, ItemImpl, ItemMacro};

use crate::tables::type_name;

/// The traits that decide stored bytes.
const ENCODINGS: [&str; 2] = ["Codec", "Key"];
/// The attributes that change no bytes.
const IGNORED_ATTRIBUTES: [&str; 6] = ["doc", "derive", "allow", "expect", "inline", "must_use"];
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

/// Code as a list of words and signs.
type Words = Vec<String>;

/// An item, or a method.
struct Definition {
    /// The definition belongs to code that has all of these names.
    names: Vec<String>,
    words: Words,
    is_function: bool,
}

/// The definitions in all files, and the code with which the fingerprints begin.
#[derive(Default)]
struct Code {
    definitions: Vec<Definition>,
    encoded_types: BTreeSet<String>,
    /// The name and the arguments of each use of a macro that the author has written.
    invocations: Vec<(String, Words)>,
    other_tables: Vec<Words>,
    job_hooks: Vec<Words>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Fingerprints {
    encodings: Vec<(String, u64)>,
    other_tables: Option<u64>,
    job_decoder: Option<u64>,
}

impl Fingerprints {
    pub fn of(files: &[syn::File]) -> Self {
        let mut code = Code::default();
        files.iter().for_each(|file| code.add_items(&file.items, false));
        code.add_encodings_of_macros();

        // Only the statements that decode count, so that the repair of a job needs no token.
        let called = code.used_by(&code.job_hooks).filter(|definition| definition.is_function);
        let functions = called.map(|definition| &definition.words).chain(&code.job_hooks);
        let is_decoder = |word: &String| DECODERS.iter().any(|start| word.starts_with(start));
        let decodings = functions.flat_map(|words| statements(words));
        let decodings: Vec<_> = decodings.filter(|words| words.iter().any(is_decoder)).collect();

        let of_type = |name: &String| Some((name.clone(), code.hash(&[vec![name.clone()]])?));
        Self {
            encodings: code.encoded_types.iter().filter_map(of_type).collect(),
            other_tables: code.hash(&code.other_tables),
            job_decoder: code.hash(&decodings),
        }
    }

    /// Returns the expression of the type `service::Sources`.
    pub fn expression(&self) -> TokenStream {
        let encodings = self.encodings.iter().map(|(name, hash)| quote!((#name, #hash)));
        let [other_tables, job_decoder] =
            [self.other_tables, self.job_decoder].map(|it| match it {
                Some(hash) => quote!(::core::option::Option::Some(#hash)),
                None => quote!(::core::option::Option::None),
            });
        quote!(::quorate_guest::service::Sources {
            encodings: &[#(#encodings),*],
            other_tables: #other_tables,
            job_decoder: #job_decoder,
        })
    }
}

impl Code {
    fn add_items(&mut self, items: &[Item], is_service: bool) {
        for item in items {
            let (name, attributes) = match item {
                Item::Mod(module) => {
                    let is_test = |it: &Attribute| words(&it.meta) == ["cfg", "(", "test", ")"];
                    if let Some((_, items)) = &module.content
                        && !module.attrs.iter().any(is_test)
                    {
                        self.add_items(items, has_attribute(&module.attrs, "service"));
                    }
                    continue;
                }
                Item::Impl(block) => {
                    self.add_impl(block);
                    continue;
                }
                Item::Macro(item) => {
                    self.add_macro(item);
                    continue;
                }
                Item::Const(it) => (&it.ident, &it.attrs),
                Item::Enum(it) => (&it.ident, &it.attrs),
                Item::Fn(it) => (&it.sig.ident, &it.attrs),
                Item::Static(it) => (&it.ident, &it.attrs),
                Item::Struct(it) => (&it.ident, &it.attrs),
                Item::Trait(it) => (&it.ident, &it.attrs),
                Item::Type(it) => (&it.ident, &it.attrs),
                _ => continue,
            };

            // The layout has the constants of the `mod`, and the host watches the migration.
            let words = words(item);
            let is_declared = is_service && matches!(item, Item::Const(_));
            if !is_declared && !has_attribute(attributes, "migrate") {
                self.add_tables(&words);
            }
            if has_attribute(attributes, "run_job") {
                self.job_hooks.push(words);
            } else if !["command", "query"].iter().any(|role| has_attribute(attributes, role)) {
                let is_function = matches!(item, Item::Fn(_));
                self.definitions.push(Definition {
                    names: vec![name.to_string()],
                    words,
                    is_function,
                });
            }
        }
    }

    fn add_tables(&mut self, words: &[String]) {
        let makes_table = |statement: &Words| {
            let has = |wanted: &str| statement.iter().any(|word| word == wanted);
            (has("Table") || has("IndexedTable")) && has("new")
        };
        self.other_tables.extend(statements(words).filter(makes_table));
    }

    /// A trait can be used without its name, as `From` is, so its whole `impl` belongs to the type.
    /// Any other method belongs only to code that names it.
    fn add_impl(&mut self, block: &ItemImpl) {
        self.add_tables(&words(block));
        let Some(owner) = type_name(&block.self_ty).map(ToString::to_string) else { return };
        if let Some((_, path, _)) = &block.trait_ {
            if path.segments.last().is_some_and(|it| ENCODINGS.iter().any(|name| it.ident == name))
            {
                self.encoded_types.insert(owner.clone());
            }
            return self.define(vec![owner], block);
        }
        for item in &block.items {
            match item {
                ImplItem::Fn(it) => self.define(vec![owner.clone(), it.sig.ident.to_string()], it),
                ImplItem::Const(it) => self.define(vec![owner.clone(), it.ident.to_string()], it),
                _ => {}
            }
        }
    }

    fn add_macro(&mut self, item: &ItemMacro) {
        if let Some(defined) = &item.ident {
            return self.define(vec![defined.to_string()], item);
        }
        let name = item.mac.path.segments.last().map(|it| it.ident.to_string()).unwrap_or_default();
        let arguments = words(&item.mac.tokens);
        if name == "codec" || name == "versioned" {
            // The layout does not describe the wrapper in `field as Wrapper`.
            let wrappers = arguments.windows(2).filter(|pair| pair[0] == "as");
            self.encoded_types.extend(wrappers.map(|pair| pair[1].clone()));
            return self.define(Vec::from_iter(arguments.get(1).cloned()), item);
        }
        self.add_tables(&arguments);
        self.invocations.push((name, arguments));
    }

    /// Treats each type in the arguments of a macro as its product, if the macro has an encoding.
    fn add_encodings_of_macros(&mut self) {
        for (name, arguments) in std::mem::take(&mut self.invocations) {
            let invocation = [vec![name.clone()], arguments.clone()].concat();
            let is_encoding = |word: &String| ENCODINGS.contains(&word.as_str());
            if !self.used_by(&[vec![name]]).any(|it| it.words.iter().any(is_encoding)) {
                continue;
            }
            for type_name in arguments.into_iter().filter(|it| it.starts_with(char::is_uppercase)) {
                self.encoded_types.insert(type_name.clone());
                let (names, words) = (vec![type_name], invocation.clone());
                self.definitions.push(Definition { names, words, is_function: false });
            }
        }
    }

    fn define(&mut self, names: Vec<String>, item: impl ToTokens) {
        self.definitions.push(Definition { names, words: words(item), is_function: false });
    }

    /// Returns the definitions that some code names, and those that they name.
    fn used_by(&self, code: &[Words]) -> impl Iterator<Item = &Definition> + use<'_> {
        let mut named: BTreeSet<&String> = code.iter().flatten().collect();
        let mut unused: Vec<_> = self.definitions.iter().collect();
        let mut used = Vec::new();
        loop {
            let is_named = |it: &mut &Definition| it.names.iter().all(|name| named.contains(name));
            let found: Vec<_> = unused.extract_if(.., is_named).collect();
            if found.is_empty() {
                return used.into_iter();
            }
            named.extend(found.iter().flat_map(|definition| &definition.words));
            used.extend(found);
        }
    }

    /// Returns the hash of some code with its definitions, or `None` without code. The hash is
    /// FNV-1a, because that of the standard library may change with the compiler.
    fn hash(&self, code: &[Words]) -> Option<u64> {
        let all: BTreeSet<_> = self.used_by(code).map(|it| &it.words).chain(code).collect();
        let bytes = all.into_iter().flatten().flat_map(|word| word.bytes().chain([0]));
        let step = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        (!code.is_empty()).then(|| bytes.fold(0xcbf2_9ce4_8422_2325, step))
    }
}

fn has_attribute(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().filter_map(|it| it.path().segments.last()).any(|last| last.ident == name)
}

/// Splits code at each semicolon and brace.
fn statements(words: &[String]) -> impl Iterator<Item = Words> {
    words.split(|word| matches!(word.as_str(), ";" | "{" | "}")).map(<[String]>::to_vec)
}

fn words(code: impl ToTokens) -> Words {
    let mut all = Vec::new();
    for token in code.into_token_stream() {
        let TokenTree::Group(group) = token else {
            // A formatter adds and removes commas.
            let word = token.to_string();
            if word != "," && word != "pub" {
                all.push(word);
            }
            continue;
        };

        let inner = words(group.stream());
        let is_attribute = all.last().is_some_and(|last| last == "#");
        if is_attribute && inner.first().is_some_and(|it| IGNORED_ATTRIBUTES.contains(&it.as_str()))
        {
            all.pop();
            continue;
        }
        let [open, close] = match group.delimiter() {
            Delimiter::Brace => ["{", "}"],
            Delimiter::Bracket => ["[", "]"],
            Delimiter::Parenthesis | Delimiter::None => ["(", ")"],
        };
        all.extend([open.to_owned()].into_iter().chain(inner).chain([close.to_owned()]));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "
        struct Money(u64);
        impl Money { fn cents(&self) -> u64 { self.0 } fn shown(&self) -> u8 { 1 } }
        impl Codec for Money { fn encode(&self, out: &mut Writer) { write(self.cents(), out) } }
        fn write(cents: u64, out: &mut Writer) { out.unsigned(cents) }
        macro_rules! id { ($name:ident, $of:ty) => { impl Key for $name { const SIZE: u8 = 4; } } }
        id!(UserId, u32);
        struct Payment { amount: u16 }
        struct Note { text: String }
        const NOTES: Table<u8, Note> = Table::new(9);
        #[service]
        mod bank {
            const ROWS: Table<u32, bool> = Table::new(1);
            #[run_job]
            fn run(payload: &[u8]) { let payment = read(payload); pay(payment, 2); }
            fn read(payload: &[u8]) -> Payment { Payment::unpack(payload).unwrap() }
        }";

    /// Returns the names of the fingerprints that an edit changes.
    fn changed_by(old: &str, new: &str) -> Vec<String> {
        assert!(SOURCE.contains(old), "{old}");
        let of = |source: &str| {
            let found = Fingerprints::of(&[syn::parse_file(source).expect("the source is Rust")]);
            let others = [("tables", found.other_tables), ("jobs", found.job_decoder)];
            let others = others.map(|(name, hash)| (name.to_owned(), hash.expect("it has both")));
            [&found.encodings[..], &others].concat()
        };
        let (before, after) = (of(SOURCE), of(&SOURCE.replacen(old, new, 1)));
        before.into_iter().filter(|it| !after.contains(it)).map(|(name, _)| name).collect()
    }

    #[test]
    fn a_fingerprint_changes_with_each_definition_that_its_code_uses() {
        assert_eq!(changed_by("Money(u64)", "Money(i64)"), ["Money"]);
        assert_eq!(changed_by("{ self.0 }", "{ self.0 * 100 }"), ["Money"]);
        assert_eq!(changed_by("out.unsigned", "out.signed"), ["Money"]);
        assert_eq!(changed_by("UserId, u32", "UserId, i32"), ["UserId"]);
        assert_eq!(changed_by("u8 = 4", "u8 = 8"), ["UserId"]);
        assert_eq!(changed_by("text: String", "text: u8"), ["tables"]);
        assert_eq!(changed_by("amount: u16", "amount: i32"), ["jobs"]);
    }

    #[test]
    fn comments_other_methods_declared_tables_and_the_work_of_a_job_change_no_fingerprint() {
        for (old, new) in [
            ("struct Money(u64)", "/// Cents.\n#[derive(Debug)] pub struct Money(pub u64,)"),
            ("-> u8 { 1 }", "-> u8 { 2 }"),
            ("Table<u32, bool>", "Table<u32, u8>"),
            ("pay(payment, 2)", "pay(payment, 3)"),
        ] {
            assert_eq!(changed_by(old, new), [""; 0], "{new}");
        }
    }
}
