//! Writes a file for metadata that no commit has written: that of a table at a point in time
//! (*moment*), and that of a table or view which a branch has not changed yet (its *base*).
//!
//! Some clients ignore the metadata in an answer, and read `metadata-location`. So a load writes a
//! *copy* of that metadata, unless the store has it. The name follows from the content, so all
//! frontends agree on it without a command, and anybody may delete a copy.
//!
//! The loads in `moments.rs`, `branches.rs` and `acting.rs` end here.
//!
//! *Store* means the storage of the files here, while `scope.store` is the replicated state. A
//! *clean* is the cleanup that deletes unneeded files. `file:/x` and `file:///x` are two
//! *spellings* of one URL. Clients get the spelling of their table, and the host gets the *normal
//! form*, here `file:///x`.

use quorate_guest::parts::{self, Reading};
use quorate_guest::{Evaluation, HttpAnswer, Reply, Then, Writing};

use super::{Call, Evaluated, reply};
use crate::format::folders::Spelling;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::SHOWN_BYTES_MAX;
use crate::shared::digest;
use crate::state::model::Object;

/// The metadata of an answer, and its file.
pub(super) struct MetadataCopy {
    pub json: String,
    pub etag: String,
    /// The URL of the file, in the spelling of the table.
    pub location: String,
    /// The empty directories that must exist before the client gets the answer.
    pub folders: Vec<(String, Vec<u8>)>,
}

impl MetadataCopy {
    /// Names the file for the metadata of `object`. `folder` is the location in that metadata.
    ///
    /// The file is named `<version>-<UUID>.metadata.json`. The UUID has version 8, which no engine
    /// uses, so a clean can recognise a copy. Its first 12 digits are the time of the object's last
    /// change in milliseconds, by which a clean tells whether a tag of the catalog still shows this
    /// version. The other digits come from the digest of `json`.
    pub fn new(object: &Object, folder: &str, json: Vec<u8>) -> Self {
        let hash = digest::text(&digest::digest(&json));
        let time = format!("{:012x}", object.changed.time_us / 1000 % (1 << 48));
        let (high, low) = time.split_at(8);
        let uuid = format!("{high}-{low}-8{}-8{}-{}", &hash[..3], &hash[3..6], &hash[6..18]);
        Self {
            json: String::from_utf8(json).expect("metadata is written as UTF-8"),
            etag: format!("\"{hash}\""),
            location: format!("{folder}/metadata/{:05}-{uuid}.metadata.json", object.version),
            folders: Vec::new(),
        }
    }
}

impl Call<'_> {
    /// Answers once the store has the file of a copy. The first evaluation asks the host to read
    /// the file. The second one writes the file if it is missing.
    pub(super) fn with_copy(
        &self,
        mut copy: MetadataCopy,
        answer: impl FnOnce(&MetadataCopy) -> HttpAnswer,
    ) -> Evaluated {
        let scope = &self.scope;
        // The host gets the URL in its normal form.
        let url = Spelling::undo(&copy.location);
        let Some(read) = scope.documents.iter().find(|read| read.location == url) else {
            let optional_bytes_max = Some(SHOWN_BYTES_MAX as u64);
            // `is_held` leaves the content with the host. With `optional_bytes_max`, a file that is
            // larger or cannot be read counts as absent, and fails no request.
            parts::read_as(scope.store, &url, Reading { is_held: true, optional_bytes_max });
            // The host must ask the store, because its cache may still have a file that was
            // deleted.
            parts::read_anew(scope.store, &url);
            return Ok(Evaluation::Read(vec![url]));
        };

        // `is_same` is `None` if the store lacks the file.
        let is_same = scope.bytes_of(read).map(|found| *found == *copy.json.as_bytes());
        if is_same == Some(false) {
            let message = format!(
                "The metadata file was changed by another program: {url}. Delete the file, and \
                 the next load writes it again"
            );
            return Err(Refusal::new(Reason::Damaged, message));
        }

        let answer = answer(&copy);
        let mut documents = std::mem::take(&mut copy.folders);
        if is_same.is_none() {
            // A store that is full or belongs to another cluster refuses the file. The load must
            // still succeed, because most clients never open the file.
            parts::write_if_possible(scope.store);
            documents.push((url, copy.json.into_bytes()));
        }
        if documents.is_empty() {
            return Ok(reply(answer));
        }

        // Large files go to the host at once, so that the result of the evaluation need not carry
        // them.
        scope.hand_over(&mut documents);
        // Unlike a commit, this write claims no location for this cluster, and does not ask the
        // host to check which cluster owns the location.
        let (claims, owned) = Default::default();
        let then = Then::Reply(Reply::http(answer));
        Ok(Evaluation::Write(Writing { claims, owned, documents, then }))
    }
}
