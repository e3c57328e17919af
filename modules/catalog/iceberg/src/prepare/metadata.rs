//! Turns the metadata of a table or view into its next metadata file (*document*).
//!
//! The catalog stores only a *pointer* to that file: its location and digest. A *swap* is the part
//! of a command that exchanges the pointer, with a summary of the change for `apply`. Whatever
//! makes a new version of a table or view gets both as a [`NextDocument`]:
//!
//! - [`Metadata::swap`] names the file and makes its content.
//! - [`Metadata::announce`] only names the file, for a caller that makes the content itself.
//! - [`Metadata::swap_to`] points at a file that exists, as a registration does.
//!
//! `Effects` are the facts in the summary on which `apply` decides. A *client setting*, such as
//! `s3.endpoint`, is a property that steers the clients which load the table. `Checked` is the
//! proof that a document has none.

use super::finish::Results;
use super::{DOCUMENT_BYTES_MAX, Documents, Prepared, documents, in_warehouse};
use crate::format::folders::{self, Spelling};
use crate::format::metadata::checked::Checked;
use crate::format::metadata::outline::Outline;
use crate::format::metadata::properties::{METADATA_PATH, PATHS, is_compressed};
use crate::format::metadata::structure::BorrowedStructure;
use crate::format::metadata::{Effects, Path, Schema, Size, Summary, Table, View, compressed};
use crate::format::random::{Random, parse_uuid};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::digest::digest;
use crate::state::client_settings;
use crate::state::command::{Swap, Target};
use crate::state::model::{Kind, Pointer, Properties, Warehouse};
use crate::state::moments::shown::check_unfenced;

/// The advice for a document that is too large.
pub const SHRINK: &str =
    "expire old snapshots first, and let the engine remove unused schemas with them";

/// The content of a metadata document.
#[expect(clippy::large_enum_variant, reason = "a request has few of them at a time")]
#[derive(Clone)]
pub enum Metadata<'a> {
    /// The metadata of a table.
    Table(Table<'a>),
    /// The metadata of a view.
    View(View<'a>),
}

/// The predecessor of a new document.
#[derive(Clone, Copy)]
pub enum Before<'b, 'a> {
    /// Nothing: the table or view is new.
    Nothing,
    /// The document that a commit changes.
    Document(&'b Metadata<'a>),
    /// The new document replaces the table's whole history, as a registration does. These are the
    /// properties that the table has already, whose paths are not checked again.
    Replaced(&'b Properties),
}

/// The document to which a pointer will change. Its swap has no [`Effects`] of the request yet.
pub struct NextDocument {
    pub swap: Swap,
    /// The bytes to write. Empty if the file exists already, or if the host *splices* it: puts it
    /// together from new text and byte ranges of the previous file.
    pub content: Vec<u8>,
    /// The folders that the properties `write.*.path` name.
    pub paths: Vec<Path>,
    /// The facts about a table's file, for maintenance.
    pub size: Option<Size>,
    /// The byte ranges of the old items in a large file, from which the host can splice the next
    /// file.
    pub outline: Option<Outline>,
}

impl NextDocument {
    /// Notes in the swap that the properties were checked, and which ones were left out.
    pub(super) fn carrying(mut self, proof: &Checked) -> Self {
        self.swap.summary.carry(proof);
        self
    }

    /// Returns the complete swap, and the content. `asked` has what only the request knows.
    pub fn finish(self, asked: Effects) -> (Swap, Vec<u8>) {
        let Self { mut swap, content, paths, size, outline } = self;
        // `announce` leaves a digest of zeros, which its caller must replace.
        assert_ne!(swap.metadata.digest, [0; 16], "an announced document was written");
        let Effects { irregular_names, snapshots, .. } =
            swap.summary.effects.expect("only summaries in old logs lack effects");
        let effects = Effects { irregular_names, snapshots, paths, size, outline, ..asked };
        swap.summary.effects = Some(effects);
        (swap, content)
    }

    /// Returns the commit that writes some other documents and this one.
    pub fn commit(self, effects: Effects, documents: Documents) -> Prepared {
        Results { effects, documents, ..Results::default() }.complete(self).into()
    }
}

impl<'a> Metadata<'a> {
    /// Reads a document.
    ///
    /// # Errors
    /// Fails if it is not one of this kind.
    pub fn parse(kind: Kind, document: &'a [u8]) -> Result<Self, Refusal> {
        Ok(match kind {
            Kind::Table => Self::Table(Table::parse(document)?),
            Kind::View => Self::View(View::parse(document)?),
        })
    }

    /// Returns the URL of the folder, as the document writes it.
    pub fn location(&self) -> &str {
        match self {
            Self::Table(table) => &table.location,
            Self::View(view) => &view.location,
        }
    }

    /// Returns the properties.
    pub fn properties(&self) -> &Properties {
        match self {
            Self::Table(table) => &table.properties,
            Self::View(view) => &view.properties,
        }
    }

    /// Returns the properties for a change.
    pub fn properties_mut(&mut self) -> &mut Properties {
        match self {
            Self::Table(table) => &mut table.properties,
            Self::View(view) => &mut view.properties,
        }
    }

    /// Returns the current schema.
    ///
    /// # Errors
    /// Fails if it is invalid.
    pub fn schema(&self) -> Result<Schema, Refusal> {
        Ok(match self {
            Self::Table(table) => table.schema()?,
            Self::View(view) => view.schema()?,
        })
    }

    /// Returns the JSON of the current schema, partition spec and sort order.
    pub(super) fn parts(&self) -> BorrowedStructure<'_> {
        match self {
            Self::Table(table) => BorrowedStructure::of_table(table),
            Self::View(view) => BorrowedStructure::of_view(view),
        }
    }

    /// Returns the folders that the properties name. A value that has not changed is not checked,
    /// so that older tables keep working.
    fn paths(&self, warehouse: &Warehouse, old: Option<&Properties>) -> Result<Vec<Path>, Refusal> {
        let mut paths = Vec::new();
        for name in PATHS {
            let is_metadata = name == METADATA_PATH;
            let is_used = is_metadata || matches!(self, Self::Table(_));
            if !is_used {
                continue;
            }
            let Some(value) = self.properties().get(name) else { continue };

            // The catalog itself writes to the metadata path, so a new one must be in the
            // warehouse.
            let is_new = old.and_then(|old| old.get(name)) != Some(value);
            let url = match is_metadata && is_new {
                true => in_warehouse(warehouse, value),
                false => folders::resolve(value),
            };
            match url {
                Ok(url) => paths.push(Path { url, is_metadata, is_new }),
                Err(why) if is_new => {
                    return Err(Refusal::new(why.reason, format!("{} ({name})", why.message)));
                }
                Err(_) => {}
            }
        }
        Ok(paths)
    }

    /// Checks the metadata of a file that is registered, and fills in what the file lacks. For
    /// example, an old table of format version 1 may have no UUID. Returns true if `document`, the
    /// JSON from which the metadata was parsed, lacked nothing.
    ///
    /// # Errors
    /// Fails if the document contradicts itself or has an invalid UUID.
    pub fn complete(&mut self, document: &[u8], random: &mut Random) -> Result<bool, Refusal> {
        let mut is_complete = true;
        match self {
            Self::View(view) => view.check()?,
            Self::Table(table) => {
                table.check()?;
                is_complete = table.complete(document)?;
                if table.uuid.is_none() {
                    table.uuid = Some(random.uuid());
                    return Ok(false);
                }
            }
        }
        // Records and events contain the UUID. An arbitrarily long text in its place could make
        // them so large that the table could not be dropped.
        match parse_uuid(self.uuid()) {
            Some(_) => Ok(is_complete),
            None => Err(Refusal::new(Reason::Invalid, "The metadata has an invalid UUID")),
        }
    }

    fn uuid(&self) -> &str {
        match self {
            Self::Table(table) => table.uuid.as_deref().unwrap_or_default(),
            Self::View(view) => &view.uuid,
        }
    }

    /// Returns the summary of the change from `old`, which `apply` gets in place of the file.
    fn summary(&self, old: Option<&Self>) -> Result<Summary, Refusal> {
        let of_table = |old, new| {
            let mut summary = Summary::of_table(old, new)?;
            // Add the summary's *extension*: the branches and tags, and the counts of deletes.
            // `false` assumes that the state knows the table's branches and tags, so that they are
            // listed only if they change.
            summary.attach(old, new, false);
            Ok::<_, Refusal>(summary)
        };
        Ok(match (self, old) {
            (Self::Table(new), Some(Self::Table(old))) => of_table(Some(old), new)?,
            (Self::Table(new), _) => of_table(None, new)?,
            (Self::View(new), Some(Self::View(old))) => Summary::of_view(Some(old), new)?,
            (Self::View(new), _) => Summary::of_view(None, new)?,
        })
    }

    /// Returns this content without the properties that steer clients, if it has any.
    pub(super) fn without_client_settings(&self, warehouse: &Warehouse) -> Option<(Self, Checked)> {
        if client_settings::found(warehouse, self.properties()).is_empty() {
            return None;
        }
        let mut new = self.clone();
        let names = client_settings::remove(warehouse, new.properties_mut());
        Some((new, Checked::without(&names)))
    }

    /// Returns a new document with this content. `number` begins the name of the file.
    ///
    /// # Errors
    /// Fails if the location is not in the warehouse, or if the document is invalid or too large.
    pub fn swap(
        &self,
        warehouse: &Warehouse,
        target: Target,
        number: u64,
        before: Before<'_, 'a>,
        random: &mut Random,
    ) -> Result<NextDocument, Refusal> {
        if let Some((new, proof)) = self.without_client_settings(warehouse) {
            return Ok(new.swap(warehouse, target, number, before, random)?.carrying(&proof));
        }

        // `announce` compares the old metadata with the new. It runs before the JSON is made, so
        // that the two steps do not need their memory at the same time.
        let mut next = self.announce(warehouse, target, number, before, random)?;
        let mut content = match self {
            Self::Table(table) if table.is_thin() => unreachable!("a thin table is spliced"),
            Self::Table(table) => table.to_json()?,
            Self::View(view) => view.to_json(),
        };
        check_size(content.len())?;

        let size = self.measure(content.len());
        if is_compressed(self.properties()) {
            content = compressed(&content);
        }
        next.swap.metadata.digest = digest(&content);
        Ok(NextDocument { content, size, ..next })
    }

    /// Works as [`swap`](Self::swap), but writes no document. Digest and size are still missing.
    ///
    /// # Errors
    /// Fails if the location is not in the warehouse, or if the content is invalid.
    pub fn announce(
        &self,
        warehouse: &Warehouse,
        target: Target,
        number: u64,
        before: Before<'_, 'a>,
        random: &mut Random,
    ) -> Result<NextDocument, Refusal> {
        let folder = in_warehouse(warehouse, self.location())?;
        let name = format!("{number:05}-{}", random.uuid());
        let location = documents::location(warehouse, &folder, self.properties(), &name);
        self.swap_to(warehouse, target, Pointer { location, digest: [0; 16] }, folder, before)
    }

    /// Returns the facts for maintenance about a table whose document has this size.
    pub fn measure(&self, bytes: usize) -> Option<Size> {
        let Self::Table(table) = self else { return None };
        Some(table.measure(bytes))
    }

    /// Returns the swap to a document that exists. `folder` is the location of the table or view in
    /// normal form, such as `file:///x`. If the metadata spells its location as `file:/x`, the
    /// pointer is spelled that way too.
    ///
    /// # Errors
    /// Fails if the content is invalid.
    pub fn swap_to(
        &self,
        warehouse: &Warehouse,
        target: Target,
        metadata: Pointer,
        folder: String,
        before: Before<'_, 'a>,
    ) -> Result<NextDocument, Refusal> {
        let (old, properties) = match before {
            Before::Nothing => (None, None),
            Before::Document(old) => (Some(old), Some(old.properties())),
            Before::Replaced(kept) => (None, Some(kept)),
        };

        // A new location or path must not be one that is reserved for points in time or branches.
        let paths = self.paths(warehouse, properties)?;
        let moved = old.is_none_or(|old| old.location() != self.location()).then_some(&folder);
        let new = paths.iter().filter(|path| path.is_new).map(|path| &path.url);
        new.chain(moved).try_for_each(|url| check_unfenced(warehouse, url))?;

        let (uuid, mut summary) = (self.uuid().to_owned(), self.summary(old)?);
        summary.facts.get_or_insert_default();
        if client_settings::found(warehouse, self.properties()).is_empty() {
            summary.carry(&Checked::without(&[]));
        }

        // Engines compare locations as texts, so write the URL's beginning as the table does.
        let location = Spelling::of(self.location()).write(&metadata.normal());
        let metadata = Pointer { location, ..metadata };
        let swap = Swap { target, metadata, uuid, location: folder, summary };
        Ok(NextDocument { swap, paths, content: Vec::new(), size: None, outline: None })
    }
}

/// Fails if a document of this size is too large.
pub fn check_size(bytes: usize) -> Result<(), Refusal> {
    if bytes <= DOCUMENT_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "The metadata has {bytes} bytes, at most {DOCUMENT_BYTES_MAX} are possible; {SHRINK}"
    );
    Err(Refusal::new(Reason::TooLarge, message))
}
