//! Finds the calls, topics and tables that another version of a module changes incompatibly. The
//! findings decide whether an activation needs a token, so they belong to level 7.

use std::collections::BTreeSet;

use quorate_wire::Api;
use quorate_wire::api::{Call, Field, Shape, StoredTable, TypeKind};

use super::Noticed;

/// The way of values between the two versions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flow {
    /// Clients of the old version send arguments, and the new version refuses unknown members.
    Sent,
    /// Clients of the old version receive results and events, and ignore unknown members.
    Received,
    /// The new version decodes rows of the old one.
    Stored,
}

/// Returns the incompatible changes. `is_compared` chooses tables by their tags.
pub(super) fn breaks(
    old: &Api,
    new: Option<&Api>,
    is_compared: impl Fn(u8) -> bool,
) -> Vec<Noticed> {
    let mut found = Vec::new();
    let mut add = |subject, text| found.push(Noticed { breaks: true, subject, text });
    let (none, is_gone) = (Api::default(), new.is_none());
    let new = new.unwrap_or(&none);
    if old.has_idempotency_keys && !new.has_idempotency_keys {
        add("calls", "the header Idempotency-Key is not honoured any more".to_owned());
    }
    for call in &old.calls {
        for change in compare_call((old, new), call) {
            add("calls", format!("call {}: {change}", call.name));
        }
    }
    for topic in &old.topics {
        let changes = match new.topic(&topic.name) {
            None => vec!["it is gone".to_owned()],
            Some(kept) => Comparison::run(
                (old, new),
                Flow::Received,
                "the event",
                (&topic.shape, &kept.shape),
            ),
        };
        for change in changes {
            add("topics", format!("live topic {}: {change}", topic.name));
        }
    }
    for table in old.tables.iter().filter(|table| is_compared(table.tag) && !is_gone) {
        for change in compare_table((old, new), table) {
            let advice = "the stored rows need a migration to a new schema";
            add("tables", format!("table {}: {change}, so {advice}", table.name));
        }
    }
    found
}

fn compare_call(apis: (&Api, &Api), old: &Call) -> Vec<String> {
    let Some(new) = apis.1.call(&old.name) else { return vec!["it is gone".to_owned()] };
    let mut changes = Vec::new();
    if old.is_command != new.is_command {
        changes.push(format!("it is a {} now", if new.is_command { "command" } else { "query" }));
    }
    let mut arguments = Comparison::new(apis, Flow::Sent);
    arguments.fields("the argument ", &old.arguments, &new.arguments);
    changes.extend(arguments.finish());
    let has_moved = |(at, old): (usize, &Field)| {
        new.arguments.iter().position(|new| new.name == old.name).is_some_and(|now| now != at)
    };
    if old.arguments.iter().enumerate().any(has_moved) {
        changes.push("its arguments have another order, on which the statement CALL relies".into());
    }
    // Nobody has used a result that was nothing.
    if old.result != Shape::Nothing {
        let results = (&old.result, &new.result);
        changes.extend(Comparison::run(apis, Flow::Received, "the result", results));
    }
    changes
}

fn compare_table(apis: (&Api, &Api), old: &StoredTable) -> Vec<String> {
    let Some(new) = apis.1.tables.iter().find(|new| new.tag == old.tag) else {
        let is_moved = apis.1.tables.iter().any(|new| new.name == old.name);
        return Vec::from_iter(is_moved.then(|| "it has another tag".to_owned()));
    };
    let mut changes = Vec::new();
    if old.key != new.key {
        changes.push("its key has another type".into());
    }
    // The host builds the indexes of a module with a layout.
    let is_missing = |index: &&_| apis.1.layout.is_none() && !old.indexes.contains(index);
    for (_, columns) in new.indexes.iter().filter(is_missing) {
        changes.push(format!("its index on {} is new", columns.join(", ")));
    }
    changes.extend(Comparison::run(apis, Flow::Stored, "the row", (&old.row, &new.row)));
    changes
}

/// Compares shapes. Named types wait in a list, because they can contain themselves.
struct Comparison<'a> {
    apis: (&'a Api, &'a Api),
    flow: Flow,
    waiting: Vec<(&'a str, &'a str)>,
    seen: BTreeSet<(&'a str, &'a str)>,
    changes: Vec<String>,
}

impl<'a> Comparison<'a> {
    fn new(apis: (&'a Api, &'a Api), flow: Flow) -> Self {
        Self { apis, flow, waiting: Vec::new(), seen: BTreeSet::new(), changes: Vec::new() }
    }

    fn run(
        apis: (&'a Api, &'a Api),
        flow: Flow,
        place: &str,
        (old, new): (&'a Shape, &'a Shape),
    ) -> Vec<String> {
        let mut comparison = Self::new(apis, flow);
        comparison.value(place, old, new);
        comparison.finish()
    }

    fn finish(mut self) -> Vec<String> {
        while let Some((name, new)) = self.waiting.pop() {
            let kinds = self.apis.0.named(name).zip(self.apis.1.named(new));
            match kinds.map(|(old, new)| (&old.kind, &new.kind)) {
                Some((TypeKind::Struct(old), TypeKind::Struct(new))) => {
                    self.fields(&format!("the field {name}."), old, new);
                }
                Some((TypeKind::Choice(old), TypeKind::Choice(new))) => {
                    self.variants(name, old.iter().collect(), new.iter().collect());
                }
                Some((TypeKind::Variants(old), TypeKind::Variants(new))) => {
                    let names = |all: &'a [(String, _)]| all.iter().map(|it| &it.0).collect();
                    self.variants(name, names(old), names(new));
                    for (variant, fields) in old {
                        if let Some((_, kept)) = new.iter().find(|it| it.0 == *variant) {
                            self.fields(&format!("the field {name}::{variant}."), fields, kept);
                        }
                    }
                }
                _ => self.changes.push(format!("{name} is another kind of type")),
            }
        }
        self.changes
    }

    fn variants(&mut self, name: &str, old: Vec<&String>, new: Vec<&String>) {
        let (written, read, word) =
            if self.flow == Flow::Received { (new, old, "new") } else { (old, new, "gone") };
        for variant in written.into_iter().filter(|variant| !read.contains(variant)) {
            self.changes.push(format!("the variant {name}::{variant} is {word}"));
        }
    }

    fn fields(&mut self, place: &str, old: &'a [Field], new: &'a [Field]) {
        for Field { name, shape, .. } in old {
            match new.iter().find(|kept| kept.name == *name) {
                Some(kept) => self.value(&format!("{place}{name}"), shape, &kept.shape),
                None => self.changes.push(format!("{place}{name} is gone")),
            }
        }
        let is_needed = |field: &&Field| match self.flow {
            Flow::Sent => !field.shape.is_optional(),
            Flow::Received => false,
            // An enum has no empty value, and a struct may contain an enum.
            Flow::Stored => matches!(field.shape, Shape::Named(_)),
        };
        let added = new.iter().filter(|field| old.iter().all(|it| it.name != field.name));
        for Field { name, .. } in added.filter(is_needed) {
            self.changes.push(format!("{place}{name} is new and no Option"));
        }
    }

    fn value(&mut self, place: &str, old: &'a Shape, new: &'a Shape) {
        if !self.fits(old, new) {
            self.changes.push(format!("{place} has another type"));
        }
    }

    fn fits(&mut self, old: &'a Shape, new: &'a Shape) -> bool {
        use Shape::{Integer, List, Map, Named, Optional};
        match (old, new, self.flow) {
            (Optional(old), Optional(new), _)
            | (List(old), List(new), _)
            | (Map(old), Map(new), _) => self.fits(old, new),
            (_, Optional(new), Flow::Sent) => self.fits(old, new),
            (Optional(old), _, Flow::Received) => self.fits(old, new),
            (Integer { min, max }, Integer { min: wide_min, max: wide_max }, Flow::Sent)
            | (Integer { min: wide_min, max: wide_max }, Integer { min, max }, Flow::Received) => {
                wide_min <= min && max <= wide_max
            }
            (Named(old), Named(new), _) => {
                if self.seen.insert((old, new)) {
                    self.waiting.push((old, new));
                }
                true
            }
            _ => old == new,
        }
    }
}

/// Returns the arguments, results and members that tell a null from an absent value. A module with
/// the SDK of release 0.4.0 took both for the same.
pub(super) fn doubly_optional(api: &Api) -> Vec<String> {
    fn has_two_options(shape: &Shape) -> bool {
        match shape {
            Shape::Optional(inner) => {
                matches!(**inner, Shape::Optional(_)) || has_two_options(inner)
            }
            Shape::List(inner) | Shape::Map(inner) => has_two_options(inner),
            _ => false,
        }
    }

    let mut shapes = Vec::new();
    for call in &api.calls {
        shapes.push((format!("the result of {}", call.name), &call.result));
        shapes.extend(
            call.arguments.iter().map(|it| (format!("{}.{}", call.name, it.name), &it.shape)),
        );
    }
    for named in &api.types {
        let members = match &named.kind {
            TypeKind::Struct(members) => members.iter().collect(),
            TypeKind::Variants(variants) => {
                variants.iter().flat_map(|(_, members)| members).collect()
            }
            TypeKind::Choice(_) => Vec::new(),
        };
        shapes.extend(members.iter().map(|it| (format!("{}.{}", named.name, it.name), &it.shape)));
    }
    shapes.into_iter().filter(|(_, shape)| has_two_options(shape)).map(|(name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use quorate_wire::api::NamedType;

    use super::*;

    const SMALL: Shape = Shape::Integer { min: 0, max: 255 };
    const WIDE: Shape = Shape::Integer { min: -1, max: 999 };

    #[test]
    fn the_first_swap_to_a_newer_sdk_names_each_member_whose_null_gets_another_meaning() {
        let optional = |shape| Shape::Optional(Box::new(shape));
        let members = [("note", optional(optional(Shape::Text))), ("title", optional(Shape::Text))];
        let old = with(TypeKind::Struct(fields(&members)));
        let mut new = old.clone();
        new.layout = Some(Default::default());

        let warnings = super::super::warnings(Some(&old), Some(&new));
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[1].starts_with("T.note is an Option in an Option"), "{warnings:?}");
        assert_eq!(super::super::warnings(Some(&new), Some(&new)), [""; 0]);
    }

    /// Returns an interface that sends, returns and stores one type.
    fn with(kind: TypeKind) -> Api {
        let (name, shape) = (|| "T".to_owned(), || Shape::Named("T".into()));
        let call = |name: &str, arguments, result| Call {
            name: name.into(),
            doc: String::new(),
            is_command: true,
            arguments,
            result,
        };
        let mut api = Api::default();
        api.calls = vec![
            call("send", fields(&[("t", shape())]), Shape::Nothing),
            call("receive", Vec::new(), Shape::List(shape().into())),
        ];
        let (key, indexes) = Default::default();
        api.tables = vec![StoredTable { name: "store".into(), tag: 1, key, row: shape(), indexes }];
        api.types = vec![NamedType { name: name(), doc: String::new(), kind }];
        api
    }

    fn fields(all: &[(&str, Shape)]) -> Vec<Field> {
        let field = |(name, shape): &(&str, Shape)| Field {
            name: (*name).to_owned(),
            doc: String::new(),
            shape: shape.clone(),
        };
        all.iter().map(field).collect()
    }

    /// Returns the names of what breaks.
    fn broken(old: &Api, new: &Api) -> String {
        let texts = breaks(old, Some(new), |_| true).into_iter().map(|found| found.text);
        let name = |text: String| text.split([' ', ':']).nth(1).unwrap_or_default().to_owned();
        texts.map(name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_change_of_a_type_breaks_those_who_could_not_read_it() {
        let optional = |shape: Shape| Shape::Optional(shape.into());
        let own = || ("own", optional(Shape::Named("T".into())));
        let of = |all: &[_]| with(TypeKind::Struct(fields(&[all, &[own()]].concat())));
        let choice =
            |all: &[&str]| with(TypeKind::Choice(all.iter().map(|it| (*it).into()).collect()));
        let small = || of(&[("a", SMALL)]);
        for (old, new, expected) in [
            (small(), of(&[("b", optional(SMALL)), ("a", SMALL)]), ""),
            (small(), of(&[("a", SMALL), ("b", SMALL)]), "send"),
            (small(), of(&[("b", optional(SMALL))]), "send receive store"),
            (small(), of(&[("a", WIDE)]), "receive store"),
            (of(&[("a", WIDE)]), small(), "send store"),
            (small(), of(&[("a", optional(SMALL))]), "receive store"),
            (of(&[("a", optional(SMALL))]), small(), "send store"),
            (small(), choice(&["A"]), "send receive store"),
            (choice(&["A", "B"]), choice(&["B", "A"]), ""),
            (choice(&["A"]), choice(&["A", "B"]), "receive"),
            (choice(&["A", "B"]), choice(&["A"]), "send store"),
        ] {
            assert_eq!(broken(&old, &new), expected, "{:?}", new.types);
        }
    }

    #[test]
    fn arguments_keep_their_order_and_rows_their_place_unless_the_schema_changes() {
        let mut old = with(TypeKind::Choice(Vec::new()));
        old.calls[0].arguments = fields(&[("a", SMALL), ("b", SMALL)]);
        let mut new = old.clone();
        new.calls.reverse();
        assert_eq!(broken(&old, &new), "");
        new.calls[1].arguments.reverse();
        new.tables[0].tag = 2;
        assert_eq!(broken(&old, &new), "send store");
        assert_eq!(breaks(&old, Some(&new), |_| false).len(), 1);
        assert_eq!(breaks(&old.with_idempotency_keys(), None, |_| true).len(), 3);
    }
}
