//! Serves REST requests on a branch, such as `GET /v1/lake-branch-dev/namespaces`.
//!
//! The router offers each HTTP request to [`evaluate`] first. If the prefix names a branch, the
//! ordinary code answers from the store of the branch. Only a table or view that the branch has not
//! written yet needs more: it is served as its *base*, which is the object as it was in the main
//! catalog (*lake*) when the branch began.
//!
//! `Branched` is that store, with the branch's record. A `Call` is one REST request with the state
//! that it reads. *Keys* are vended credentials for the storage.

use quorate_guest::{Evaluation, HttpAnswer, HttpRequest, Reply};

use super::copies::MetadataCopy;
use super::routes::{self, Operation};
use super::{Call, Evaluated, answered, path};
use crate::format::folders::empty_folders;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::unescaped;
use crate::front::branches::confined;
use crate::prepare::{SHOWN_BYTES_MAX, Scope};
use crate::state::branches::command::BranchCommand;
use crate::state::branches::{self, Branched};
use crate::state::delegation::Ways;
use crate::state::model::{Kind, Object};
use crate::state::{answer, keys};

/// Answers a request whose prefix names a branch. Returns `None` for any other.
pub fn evaluate(scope: &Scope<'_>, request: &HttpRequest) -> Option<Evaluation<BranchCommand>> {
    // The path is `/v1/{prefix}/..`.
    let prefix = path::unescape(request.path.split('/').nth(2)?).ok()?;
    let opened = Branched::open(scope.context, scope.store, &prefix).transpose()?;

    let evaluated = opened.and_then(|branched| {
        let operation = routes::find(request)?;
        if !is_offered(operation) {
            return Err(branches::only_in_lake(&branched.warehouse.name));
        }
        if !operation.reads() {
            // Fails unless the caller may write on the branch.
            branched.check_open()?;
        }

        let scope = Scope { store: &branched, ..*scope };
        // `confined` wraps a command so that it changes only the branch. `Ways` tells whether the
        // client asks for keys or for signed requests.
        confined(&branched, answered(scope, request, Some(&branched))?, Some(Ways::asked(request)))
    });
    Some(evaluated.unwrap_or_else(|why| Evaluation::Reply(Reply::http(answer::refused(&why)))))
}

/// Returns whether the operation is allowed on a branch.
fn is_offered(operation: Operation) -> bool {
    !matches!(
        operation,
        Operation::RegisterTable | Operation::RegisterView | Operation::UnregisterTable
    )
}

impl Call<'_> {
    /// Returns the refusal "unknown branch" for a prefix such as `lake-branch-dev`, if the catalog
    /// `lake` exists but the branch `dev` does not. A caller without privileges in the catalog gets
    /// `None`, because that refusal would reveal that the catalog exists.
    pub(super) fn lost_branch(&self) -> Option<Refusal> {
        let store = self.scope.store;
        let prefix = self.warehouse();
        let (catalog, name) = branches::split(prefix)?;
        let id = keys::warehouse_id(store, catalog)?;
        if keys::warehouse_id(store, prefix).is_some() || self.scope.is_stranger(id) {
            return None;
        }
        Some(branches::unknown(catalog, &unescaped(name)))
    }

    /// Answers with the base of a table or view that the branch has not written. Returns `None` if
    /// the branch has written the object, or if the request is not on a branch. The stored record
    /// of an unwritten object names a metadata file of the main catalog, and an engine on the
    /// branch must not get that file.
    pub(super) fn inherited(&self, object: &Object) -> Option<Evaluated> {
        let branched = self.branch.filter(|branched| !branched.branch.has_written(object))?;
        Some(self.load_base(branched, object))
    }

    fn load_base(&self, branched: &Branched<'_>, object: &Object) -> Evaluated {
        // The base is derived from a metadata file, which the host must read first.
        let Some(json) = self.scope.shown_metadata(&branched.warehouse, object)? else {
            return Ok(Evaluation::Read(vec![object.metadata.location.clone()]));
        };
        if json.len() > SHOWN_BYTES_MAX {
            let message = format!(
                "{} has more than {SHOWN_BYTES_MAX} bytes of metadata even without its history. \
                 Remove old schemas and tags in main, and create the branch again",
                object.name
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        let mut keys = self.wanted_keys(object);
        // DuckDB writes delete files beside the data files, which here belong to the main catalog.
        // Its keys must allow that, and the host may have to read files to find these places.
        if let Some(read) = self.allow_uploads(object, keys.as_mut()) {
            return Ok(read);
        }

        let mut copy = copy_of_base(object, json.into_owned());
        // An engine writes its files before its first commit, and DuckDB creates no directories. So
        // the load creates the table's empty directories on the branch.
        if object.kind == Kind::Table && branched.check_open().is_ok() {
            copy.folders = empty_folders(&object.location);
        }

        // Some clients read only the file that the answer names, so the base is written to one.
        self.with_copy(copy, |copy| {
            let etag = copy.etag.clone();
            // A client that wants keys never gets 304: its keys may have expired, although the
            // metadata is the same.
            match keys.is_none() && self.request.method == "GET" && self.knows(&etag) {
                true => HttpAnswer::new(304).with_header("etag", etag),
                false => answer::shown(Some(&copy.location), &copy.json, Some(etag), keys.as_ref()),
            }
        })
    }
}

/// Returns the base `json` of a table or view with the name of its file (see `copies.rs`).
pub(super) fn copy_of_base(object: &Object, json: Vec<u8>) -> MetadataCopy {
    // The file's URL begins as the table's client has chosen (its `spelling`), such as `file:/x`
    // instead of `file:///x`, because engines compare locations as texts.
    MetadataCopy::new(object, &object.metadata.spelling().write(&object.location), json)
}
