//! The interface that a module offers to applications, and the formats that belong to it.

use std::collections::{BTreeMap, BTreeSet};

use crate::access::Access;
use crate::describe::Description;
use crate::layout::{Fingerprint, Layout, queue_prefix};
use crate::outbound::{HookDeclaration, OutboxDeclaration};
use crate::pack::{DecodeError, Reader, Writer};
use crate::schedule::ScheduleDeclaration;
use crate::{Codec, Failure, codec, errors, versioned};

/// The version byte of a packed description that an [`Api`] follows.
const WITH_API: u8 = 3;
/// The version byte of an [`Api`] that begins with its fields of level 10. An interface of an
/// earlier version follows them.
const WITH_POLICIES: u8 = 4;
/// The same for the paths that a module answers itself, which precede those fields.
const WITH_OWN_PATHS: u8 = 5;
/// The same for outboxes and hooks, which precede those paths.
const WITH_RECEIVERS: u8 = 6;
/// The same for the access to calls and the names of claims, which precede the outboxes.
const WITH_CALLERS: u8 = 7;
/// The same for schedules, which precede the access.
const WITH_SCHEDULES: u8 = 8;
/// The maximum number of lists, maps and options around a type.
const NESTING_MAX: usize = 32;

/// The largest integer that JavaScript reads exactly, with all below it. A service with a layout
/// writes a larger one as a string.
pub const EXACT_MAX: u64 = 1 << 53;

/// The cursor with which the host begins to read a table of a service from its last key. Each
/// service with a layout knows it. No other cursor begins so, because no table has this tag.
#[doc(hidden)]
pub const FROM_THE_END: &[u8] = &[u8::MAX];

/// The services that a module asks of the host for its applications. Such a module needs level 7,
/// and the host answers `GET /events` and `GET /openapi.json` for it. The attribute `service` of
/// the SDK makes this value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Api {
    /// True if the host honours the header `Idempotency-Key`.
    pub has_idempotency_keys: bool,
    #[doc(hidden)]
    pub doc: String,
    #[doc(hidden)]
    pub calls: Vec<Call>,
    /// The topics that users of the module can follow.
    #[doc(hidden)]
    pub topics: Vec<Field>,
    #[doc(hidden)]
    pub tables: Vec<StoredTable>,
    #[doc(hidden)]
    pub types: Vec<NamedType>,
    /// The layout of the store. With it, the module needs level 8.
    #[doc(hidden)]
    pub layout: Option<Layout>,
    /// The source of each function `visible`, by the name of its table. It needs level 10.
    #[doc(hidden)]
    pub visible_tables: BTreeMap<String, Fingerprint>,
    /// The queues whose jobs do not wait after a leap of the time. They need level 10.
    #[doc(hidden)]
    pub leap_ignoring_queues: Vec<String>,
    /// The paths that the module answers besides its calls, if it declares them (level 10).
    #[doc(hidden)]
    pub own_paths: Option<Vec<String>>,
    /// The outboxes through which the module calls other services. They need level 10.
    pub outboxes: Vec<OutboxDeclaration>,
    /// The functions that get webhooks. They need level 10.
    pub hooks: Vec<HookDeclaration>,
    /// The access to each call that has a mark, by the call's name. A mark needs level 10.
    pub access: BTreeMap<String, Access>,
    /// The names of the claims that the module gets of a caller's token. They need level 10.
    pub claims: Vec<String>,
    /// The functions that run at the times of a cron expression. They need level 10.
    pub schedules: Vec<ScheduleDeclaration>,
}

/// An interface has the lowest version that can hold it: release 0.4.0 reads 1, and 0.5.0 reads 2.
impl Codec for Api {
    fn encode(&self, out: &mut Writer) {
        if !self.schedules.is_empty() {
            out.byte(WITH_SCHEDULES);
            self.schedules.encode(out);
        }
        if self.declares_callers() {
            out.byte(WITH_CALLERS);
            self.access.encode(out);
            self.claims.encode(out);
        }
        if !self.receivers().is_empty() {
            out.byte(WITH_RECEIVERS);
            self.outboxes.encode(out);
            self.hooks.encode(out);
        }
        if let Some(paths) = &self.own_paths {
            out.byte(WITH_OWN_PATHS);
            paths.encode(out);
        }
        if self.has_policies() {
            out.byte(WITH_POLICIES);
            self.visible_tables.encode(out);
            self.leap_ignoring_queues.encode(out);
        }

        let Self { has_idempotency_keys, doc, calls, topics, tables, types, layout, .. } = self;
        out.byte(match layout {
            None => 1,
            Some(Layout { extension: None, .. }) => 2,
            Some(Layout { extension: Some(_), .. }) => 3,
        });
        has_idempotency_keys.encode(out);
        doc.encode(out);
        calls.encode(out);
        topics.encode(out);
        tables.encode(out);
        types.encode(out);
        layout.iter().for_each(|layout| layout.encode(out));
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (schedules, version) = match input.byte()? {
            WITH_SCHEDULES => (Codec::decode(input)?, input.byte()?),
            version => (Vec::new(), version),
        };
        let (access, claims, version) = match version {
            WITH_CALLERS => (Codec::decode(input)?, Codec::decode(input)?, input.byte()?),
            version => (BTreeMap::new(), Vec::new(), version),
        };
        let (outboxes, hooks, version) = match version {
            WITH_RECEIVERS => (Codec::decode(input)?, Codec::decode(input)?, input.byte()?),
            version => (Vec::new(), Vec::new(), version),
        };
        let (own_paths, version) = match version {
            WITH_OWN_PATHS => (Some(Codec::decode(input)?), input.byte()?),
            version => (None, version),
        };
        let (visible_tables, leap_ignoring_queues, version) = match version {
            WITH_POLICIES => (Codec::decode(input)?, Codec::decode(input)?, input.byte()?),
            version => (BTreeMap::new(), Vec::new(), version),
        };
        if !(1..=3).contains(&version) {
            return Err(DecodeError::Unknown(version));
        }
        Ok(Self {
            has_idempotency_keys: Codec::decode(input)?,
            doc: Codec::decode(input)?,
            calls: Codec::decode(input)?,
            topics: Codec::decode(input)?,
            tables: Codec::decode(input)?,
            types: Codec::decode(input)?,
            layout: (version > 1).then(|| Layout::decode(input, version == 3)).transpose()?,
            visible_tables,
            leap_ignoring_queues,
            own_paths,
            outboxes,
            hooks,
            access,
            claims,
            schedules,
        })
    }
}

/// A command or a query.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Call {
    pub name: String,
    pub doc: String,
    pub is_command: bool,
    pub arguments: Vec<Field>,
    pub result: Shape,
}
codec!(struct Call { name, doc, is_command, arguments, result });

/// An argument, a field of a struct, or a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Field {
    pub name: String,
    pub doc: String,
    pub shape: Shape,
}
codec!(struct Field { name, doc, shape });

/// The layout of a table in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct StoredTable {
    pub name: String,
    pub tag: u8,
    /// The types of the parts of the key.
    pub key: Vec<String>,
    pub row: Shape,
    /// The tag and the columns of each index.
    pub indexes: Vec<(u8, Vec<String>)>,
}
codec!(struct StoredTable { name, tag, key, row, indexes });

/// A struct or an enum.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct NamedType {
    pub name: String,
    pub doc: String,
    pub kind: TypeKind,
}
codec!(struct NamedType { name, doc, kind });

#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub enum TypeKind {
    /// An object with these members.
    Struct(Vec<Field>),
    /// One of these texts.
    Choice(Vec<String>),
    /// An object whose member `type` names the variant, with the fields of that variant.
    Variants(Vec<(String, Vec<Field>)>),
}
codec!(enum TypeKind { 0 = Struct(fields), 1 = Choice(names), 2 = Variants(variants) });

/// The form of a value in JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub enum Shape {
    Nothing,
    Bool,
    Integer {
        min: i64,
        max: u64,
    },
    Text,
    /// The [`NamedType`] with this name.
    Named(String),
    Optional(Box<Self>),
    List(Box<Self>),
    /// An object with any names.
    Map(Box<Self>),
}

impl Codec for Shape {
    fn encode(&self, out: &mut Writer) {
        match self {
            Self::Nothing => out.byte(0),
            Self::Bool => out.byte(1),
            Self::Integer { min, max } => (2u8, *min, *max).encode(out),
            Self::Text => out.byte(3),
            Self::Named(name) => (4u8, name.clone()).encode(out),
            Self::Optional(inner) => (5u8, inner.clone()).encode(out),
            Self::List(inner) => (6u8, inner.clone()).encode(out),
            Self::Map(inner) => (7u8, inner.clone()).encode(out),
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_within(input, NESTING_MAX)
    }
}

impl Shape {
    fn decode_within(input: &mut Reader<'_>, nesting: usize) -> Result<Self, DecodeError> {
        let around = match input.byte()? {
            0 => return Ok(Self::Nothing),
            1 => return Ok(Self::Bool),
            2 => return Ok(Self::Integer { min: input.signed()?, max: input.unsigned()? }),
            3 => return Ok(Self::Text),
            4 => return input.text().map(Self::Named),
            5 => Self::Optional,
            6 => Self::List,
            7 => Self::Map,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        let left = nesting.checked_sub(1).ok_or(DecodeError::Range)?;
        Ok(around(Box::new(Self::decode_within(input, left)?)))
    }

    /// Returns whether a member of this shape may be left out.
    pub fn is_optional(&self) -> bool {
        matches!(self, Self::Optional(_))
    }
}

impl Call {
    /// Returns the statement for the description. A long list of arguments is left out.
    pub fn syntax(&self) -> String {
        const SYNTAX_BYTES_MAX: usize = 256;
        let names: Vec<_> = self.arguments.iter().map(|argument| argument.name.as_str()).collect();
        let whole = format!("CALL {}({})", self.name, names.join(", "));
        if whole.len() <= SYNTAX_BYTES_MAX { whole } else { format!("CALL {}(..)", self.name) }
    }
}

impl Api {
    /// Asks the host to honour `Idempotency-Key`.
    #[must_use]
    pub fn with_idempotency_keys(self) -> Self {
        Self { has_idempotency_keys: true, ..self }
    }

    /// Declares the paths that the module answers besides its calls, such as `/report`. The host
    /// then answers `/batch.json` and `/watch.json` unless they are among them. With this
    /// declaration, the module needs release 0.7.0.
    #[must_use]
    pub fn with_own_paths(self, paths: &[&str]) -> Self {
        Self { own_paths: Some(paths.iter().map(|path| (*path).to_owned()).collect()), ..self }
    }

    /// Returns the names of the receivers of all outboxes and hooks.
    pub fn receivers(&self) -> BTreeSet<&str> {
        let of_outboxes = self.outboxes.iter().map(|outbox| outbox.receiver.as_str());
        of_outboxes.chain(self.hooks.iter().map(|hook| hook.receiver.as_str())).collect()
    }

    /// Returns the hook that gets the webhooks of a receiver.
    pub fn hook(&self, receiver: &str) -> Option<&HookDeclaration> {
        self.hooks.iter().find(|hook| hook.receiver == receiver)
    }

    /// Returns the result of the export `describe` for a module with this interface.
    #[doc(hidden)]
    pub fn pack_with(&self, description: &Description) -> Vec<u8> {
        let mut packed = description.pack();
        packed[0] = WITH_API;
        packed.extend(self.pack());
        packed
    }

    /// Returns the interface in a packed description, if it has one.
    #[doc(hidden)]
    pub fn of_description(packed: &[u8]) -> Option<Self> {
        let fields = packed.strip_prefix(&[WITH_API])?;
        crate::describe::DescriptionV3::unpack(fields).ok().map(|described| described.api)
    }

    /// Returns whether the interface has a part that release 0.6.0 cannot read.
    #[doc(hidden)]
    pub fn has_policies(&self) -> bool {
        !self.visible_tables.is_empty() || !self.leap_ignoring_queues.is_empty()
    }

    /// Returns whether the job with this key is in a queue that does not wait after a leap.
    #[doc(hidden)]
    pub fn ignores_leaps(&self, job_key: &[u8]) -> bool {
        self.leap_ignoring_queues.iter().any(|queue| job_key.starts_with(&queue_prefix(queue)))
    }

    #[doc(hidden)]
    pub fn call(&self, name: &str) -> Option<&Call> {
        self.calls.iter().find(|call| call.name == name)
    }

    #[doc(hidden)]
    pub fn topic(&self, name: &str) -> Option<&Field> {
        self.topics.iter().find(|topic| topic.name == name)
    }

    #[doc(hidden)]
    pub fn named(&self, name: &str) -> Option<&NamedType> {
        self.types.iter().find(|named| named.name == name)
    }
}

/// Returns the name of the call that a logged command of a service makes. Returns `None` for the
/// commands of other modules, whose first byte is lower.
#[doc(hidden)]
pub fn call_of_command(command: &[u8]) -> Option<String> {
    const SERVICE_COMMAND: u8 = 200;
    Reader::new(command.strip_prefix(&[SERVICE_COMMAND])?).text().ok()
}

/// The users who may see a live event, among those who may use the module.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub enum Audience {
    All,
    /// The numbers of users and roles.
    Only(Vec<u64>),
}
codec!(enum Audience { 0 = All, 1 = Only(accounts) });

impl Audience {
    /// Returns whether a user with these active roles belongs to the audience.
    pub fn includes(&self, user: u64, roles: &[u64]) -> bool {
        match self {
            Self::All => true,
            Self::Only(accounts) => accounts.iter().any(|id| *id == user || roles.contains(id)),
        }
    }
}

/// The body of an event whose topic an [`Api`] declares.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct LiveBody {
    pub audience: Audience,
    pub json: String,
}
versioned!(struct LiveBody { 1 = { audience, json } });

/// Appends a text as a string of JSON.
#[doc(hidden)]
pub fn write_json_text(text: &str, out: &mut String) {
    out.reserve(text.len() + 2);
    out.push('"');
    let mut rest = text;
    while let Some(at) = find_escaped(rest.as_bytes()) {
        out.push_str(&rest[..at]);
        match rest.as_bytes()[at] {
            sign @ (b'"' | b'\\') => out.extend(['\\', char::from(sign)]),
            control => out.push_str(&format!("\\u{control:04x}")),
        }
        rest = &rest[at + 1..];
    }
    out.push_str(rest);
    out.push('"');
}

/// Returns the position of the first byte that a string of JSON must escape.
fn find_escaped(bytes: &[u8]) -> Option<usize> {
    // A module pays for each instruction, so plain text is passed over eight bytes at a time. The
    // result of `below` is zero exactly if no byte of the word is below the limit.
    let each = |byte: u8| u64::from_le_bytes([byte; 8]);
    let below = |word: u64, limit: u8| word.wrapping_sub(each(limit)) & !word & each(0x80);
    let is_plain = |word: u64| {
        (below(word, b' ') | below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1)) == 0
    };
    let mut rest = bytes;
    while let Some((word, further)) = rest.split_first_chunk()
        && is_plain(u64::from_le_bytes(*word))
    {
        rest = further;
    }

    let at = rest.iter().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\'))?;
    Some(bytes.len() - rest.len() + at)
}

/// Returns a failure in the form that applications get, from the module and from the host.
#[doc(hidden)]
pub fn failure_json(failure: &Failure) -> String {
    let known = errors::TABLE.iter().find(|entry| entry.code.is(failure));
    let name = known.map_or("APPLICATION", |entry| entry.name);
    let mut json = format!("{{\"error\":\"{name}\",\"code\":{},\"message\":", failure.code);
    write_json_text(&failure.message, &mut json);
    json + "}"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_that_json_must_escape_is_found_at_each_position() {
        for (byte, at) in (0..=u8::MAX).flat_map(|byte| (0..20).map(move |at| (byte, at))) {
            let mut bytes = *b"a !#[]\x7f\x80\xa2\xdc\xffbcdefghij";
            bytes[at] = byte;
            let is_escaped = byte < b' ' || byte == b'"' || byte == b'\\';
            assert_eq!(find_escaped(&bytes), is_escaped.then_some(at), "{byte} at {at}");
        }
    }

    #[test]
    fn a_reader_of_descriptions_skips_the_interface() {
        let description = Description::new("m", "1.0.0", 1);
        let api = Api::default().with_idempotency_keys();
        let packed = api.pack_with(&description);
        assert!(packed.starts_with(b"\x03\x01m") && packed.ends_with(&[0, 1, 1, 0, 0, 0, 0, 0]));
        assert_eq!(Api::of_description(&description.pack()), None);
        assert_eq!(Api::of_description(&packed), Some(api));
        assert_eq!(Description::unpack(&packed), Ok(description));
    }

    #[test]
    fn the_policies_of_an_interface_precede_its_earlier_form() {
        let api = Api {
            visible_tables: [("t".to_owned(), Fingerprint(7))].into(),
            leap_ignoring_queues: vec!["q".to_owned()],
            ..Api::default()
        };
        assert_eq!(api.pack(), [4, 1, 1, b't', 7, 1, 1, b'q', 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(Api::unpack(&api.pack()), Ok(api));
    }

    #[test]
    fn the_own_paths_of_an_interface_precede_its_earlier_form() {
        let api = Api::default().with_own_paths(&["/a"]);
        assert_eq!(api.pack(), [5, 1, 2, b'/', b'a', 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(Api::unpack(&api.pack()), Ok(api));
    }

    #[test]
    fn the_outboxes_and_hooks_of_an_interface_precede_its_earlier_form() {
        let hooks = vec![HookDeclaration { receiver: "r".into(), headers: Vec::new() }];
        let api = Api { hooks, ..Api::default() };
        assert_eq!(api.pack(), [6, 0, 1, 1, b'r', 0, 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(Api::unpack(&api.pack()), Ok(api));
    }

    #[test]
    fn the_bytes_of_shapes_and_live_events_never_change() {
        let byte = Shape::Integer { min: 0, max: 255 };
        let shape = Shape::Optional(Shape::List(Shape::Map(byte.into()).into()).into());
        assert_eq!(shape.pack(), [5, 6, 7, 2, 0, 0xff, 1]);
        assert_eq!(Shape::unpack(&shape.pack()), Ok(shape));
        let body = LiveBody { audience: Audience::Only(vec![9]), json: "7".into() };
        assert_eq!(body.pack(), [1, 1, 1, 9, 1, b'7']);
    }

    #[test]
    fn a_shape_cannot_overflow_the_stack_of_its_reader() {
        let deep = [vec![6; 100_000], vec![0]].concat();
        assert_eq!(Shape::unpack(&deep), Err(DecodeError::Range));
    }

    #[test]
    fn a_failure_is_one_line_of_json_whatever_its_message_has() {
        let json = failure_json(&Failure::of(errors::NOT_FOUND, "\"ä\"\n\\"));
        assert_eq!(json, r#"{"error":"NOT_FOUND","code":1032,"message":"\"ä\"\u000a\\"}"#);
    }
}
