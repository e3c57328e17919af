//! The facts about a change on which `apply` decides. Unlike the rest of a
//! [`Summary`](super::Summary), they leave out nothing that a decision depends on.

use quorate_guest::{Codec, DecodeError, Reader, Writer, codec};

use super::expiry::Size;
use super::heads::Earlier;
use super::needs::Need;
use super::outline::Outline;
use crate::appends::{Appended, Further};

/// The facts about a change on which `apply` decides.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Effects {
    /// The privileges that the updates need. Empty for a new or registered table or view.
    pub needs: Vec<Need>,
    /// All folders that properties name after the change.
    pub paths: Vec<Path>,
    /// The origin of the location.
    pub origin: Origin,
    /// The first new names of columns and nested fields that are not in snake_case.
    pub irregular_names: Vec<String>,
    /// The digest of a commit and its user, by which a repetition is recognised.
    pub request: Option<u64>,
    /// True if the table gets a new partition spec, or another default one.
    pub is_repartitioned: bool,
    /// The number of snapshots after the change.
    pub snapshots: u64,
    /// The warnings in the answer to a statement.
    pub warnings: Vec<String>,
    /// The values that a commit to a table replaces, if its catalog keeps moments.
    pub earlier: Option<Box<Earlier>>,
    /// The facts about the new document of a table, for maintenance.
    pub size: Option<Size>,
    /// The outline of the new document of a table, if it is large.
    pub outline: Option<Outline>,
    /// The facts about its appends, if they were checked or merged.
    pub appended: Option<Appended>,
}

impl Effects {
    /// Returns the requests that the commit serves besides its own.
    pub fn further(&self) -> &[Further] {
        self.appended.as_ref().map_or(&[], |appended| &appended.further)
    }

    /// Returns whether a part is present that only version 5 has.
    fn needs_fifth(&self) -> bool {
        self.outline.is_some() || self.appended.is_some()
    }
}

/// Version 2 adds the earlier values, 3 the size instead, and 4 both. In version 5, each optional
/// part says itself whether it is present.
impl Codec for Effects {
    fn encode(&self, out: &mut Writer) {
        let older = 1 + u8::from(self.earlier.is_some()) + 2 * u8::from(self.size.is_some());
        out.byte(if self.needs_fifth() { 5 } else { older });
        self.needs.encode(out);
        self.paths.encode(out);
        self.origin.encode(out);
        self.irregular_names.encode(out);
        self.request.encode(out);
        self.is_repartitioned.encode(out);
        self.snapshots.encode(out);
        self.warnings.encode(out);
        if !self.needs_fifth() {
            self.earlier.iter().for_each(|earlier| earlier.encode(out));
            self.size.iter().for_each(|size| size.encode(out));
            return;
        }
        self.earlier.encode(out);
        self.size.encode(out);
        self.outline.encode(out);
        self.appended.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = input.byte()?;
        if !(1..=5).contains(&version) {
            return Err(DecodeError::Unknown(version));
        }
        Ok(Self {
            needs: Codec::decode(input)?,
            paths: Codec::decode(input)?,
            origin: Codec::decode(input)?,
            irregular_names: Codec::decode(input)?,
            request: Codec::decode(input)?,
            is_repartitioned: Codec::decode(input)?,
            snapshots: Codec::decode(input)?,
            warnings: Codec::decode(input)?,
            earlier: optional(input, version, version % 2 == 0)?,
            size: optional(input, version, version > 2)?,
            outline: optional(input, version, false)?,
            appended: optional(input, version, false)?,
        })
    }
}

/// Reads an optional part. Before version 5, `is_there` tells whether the version has it.
fn optional<T: Codec>(
    input: &mut Reader<'_>,
    version: u8,
    is_there: bool,
) -> Result<Option<T>, DecodeError> {
    match version {
        5 => Codec::decode(input),
        _ => is_there.then(|| T::decode(input)).transpose(),
    }
}

/// A folder that a property such as `write.data.path` names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Path {
    /// The URL in normal form.
    pub url: String,
    /// True if it is for metadata files.
    pub is_metadata: bool,
    /// False if the property had this value before the change, and the change does not set it.
    pub is_new: bool,
}
codec!(struct Path { url, is_metadata, is_new });

/// The origin of the location of a table or view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Origin {
    /// A client chose it.
    #[default]
    Chosen,
    /// The catalog made it up, with a random part.
    Assigned,
    /// A registered document has it.
    Registered,
}
codec!(enum Origin { 0 = Chosen, 1 = Assigned, 2 = Registered });
