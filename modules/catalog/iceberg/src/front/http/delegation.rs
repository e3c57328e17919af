//! Gives engines access to the storage of a table, which Iceberg calls *access delegation*.
//!
//! There are two *ways*: vended credentials (*keys*), which come with a load or from
//! `GET ../tables/{table}/credentials`, and the signature of one S3 request, from
//! `POST ../tables/{table}/sign`. The module only names the allowed locations (*folders*); the
//! frontend inserts the secrets into the answer. Neither request writes a log entry, and only the
//! keys for DuckDB on a branch need a look at files.
//!
//! A `Call` is one REST request with the state that it reads. Its `branch` or `moment` is set if
//! the prefix names a branch or a point in time. *Main* is the catalog from which a branch was
//! made, and *documents* are files of metadata.

use std::collections::BTreeSet;

use quorate_guest::{Evaluation, KeyScope, S3Request};
use quorate_sql::ObjectPrivilege;

use super::{Call, Evaluated, reply};
use crate::format::folders::is_in;
use crate::format::names::is_possible;
use crate::format::refusal::{Reason, Refusal};
use crate::format::signing::{self, Touch};
use crate::prepare::Scope;
use crate::state::answer;
use crate::state::command::Command;
use crate::state::delegation::{Keys, PROPERTY, SIGNING, Ways, is_wanted};
use crate::state::model::{Kind, Object};

impl Call<'_> {
    /// Returns the keys that come with a loaded table, if the client asks for them and may have
    /// them.
    pub(super) fn wanted_keys(&self, object: &Object) -> Option<Keys> {
        if !is_wanted(self.request) {
            return None;
        }
        // `by` returns `None` unless the catalog offers one of the ways that the client can use.
        self.keys(object)?.by(Ways::asked(self.request))
    }

    /// Lets the keys for a table on a branch put delete files beside the data files of main, if the
    /// client is DuckDB, which has no other place for delete files. Returns an `Evaluation::Read`
    /// if the host must read documents first, and else `None`.
    pub(super) fn allow_uploads(
        &self,
        table: &Object,
        keys: Option<&mut Keys>,
    ) -> Option<Evaluation<Command>> {
        let (branched, keys) = self.branch.zip(keys)?;
        let agent = self.request.header("user-agent").unwrap_or_default();
        if self.request.method != "GET" || !agent.to_ascii_lowercase().starts_with("duckdb") {
            return None;
        }
        // `past.present` is the main catalog as it is today.
        let main = Scope { store: branched.past.present, ..self.scope };
        // `closed_to_writer` has the locations that a writer on the branch may only read. The
        // patterns name the files that DuckDB may put there as an exception.
        match main.upload_patterns(table.id, keys.closed_to_writer()) {
            Ok(patterns) => keys.uploads = patterns,
            Err(documents) => return Some(Evaluation::Read(documents)),
        }
        None
    }

    /// Answers with new keys of the storage.
    pub(super) fn load_credentials(&self) -> Evaluated {
        let Some(mut keys) = self.keys_of_path()?.and_then(|keys| keys.by(Ways::KEYS)) else {
            let message = format!(
                "The catalog {} gives no keys of the storage to engines: its property '{PROPERTY}' \
                 is not true, or its warehouse is a directory on a disk",
                self.warehouse()
            );
            return Err(Refusal::new(Reason::Unsupported, message));
        };
        if let Ok(table) = self.object(Kind::Table)
            && let Some(read) = self.allow_uploads(&table, Some(&mut keys))
        {
            return Ok(read);
        }
        Ok(reply(answer::credentials(&keys)))
    }

    /// Answers with the signature of a request to S3.
    pub(super) fn sign(&self) -> Evaluated {
        let Some(keys) = self.keys_of_path()?.and_then(|keys| keys.by(Ways::SIGNATURES)) else {
            let message = format!(
                "The catalog {} signs no requests for this table: its property '{SIGNING}' is not \
                 true, or its warehouse is not on S3",
                self.warehouse()
            );
            return Err(Refusal::new(Reason::Unsupported, message));
        };

        // `scope` lists the locations that the caller may read, and those that it may write. The
        // table's folder has the form `s3://bucket/..`, so its third part is the bucket.
        let scope = keys.scope();
        let bucket = keys.folder().split('/').nth(2).unwrap_or_default();
        let mut request = signing::parse(&self.request.body)?;
        request.is_virtual_hosted = signing::may_be_virtual_hosted(&request, bucket);

        // An S3 request names its bucket either in the host name (`bucket.host/key`) or in the path
        // (`host/bucket/key`). The store's own host name may happen to begin with the bucket's
        // name, so the second form is tried if the first one is refused. The frontend knows the
        // store's host name, and refuses to sign if the wrong form was assumed.
        request.folders = touched_folders(&scope, &request, bucket).or_else(|refusal| {
            request.is_virtual_hosted = false;
            touched_folders(&scope, &request, bucket).map_err(|_| refusal)
        })?;
        Ok(reply(answer::signature(request)))
    }

    /// Returns the keys for the table in the path. If that table does not exist yet, returns the
    /// keys for a table of that name which the caller has *staged*: its creation is begun, but not
    /// committed.
    fn keys_of_path(&self) -> Result<Option<Keys>, Refusal> {
        let access = self.scope.access();
        let object = match self.object(Kind::Table) {
            Ok(object) => object,
            Err(why) if self.moment.is_some() => return Err(why),
            Err(why) => {
                // An engine writes the files of a staged table before the table exists.
                let name = self.name();
                let user = self.scope.context.caller.id;
                // `is_possible` excludes a name that is too long for any table, because such a name
                // cannot be looked up.
                if let Ok(place) = self.place_to_create(Kind::Table)
                    && is_possible(&[], name)
                    && let Some(keys) = Keys::of_stagings(&access, &place, name, user)
                {
                    return Ok(Some(keys));
                }
                return Err(why);
            }
        };

        let on = object.securable(self.warehouse_id()?);
        access.check(ObjectPrivilege::Select, on, &object.name)?;
        Ok(self.keys(&object))
    }
}

/// Returns the folders that a request touches, if the scope allows all that the request does.
fn touched_folders(
    scope: &KeyScope,
    request: &S3Request,
    bucket: &str,
) -> Result<Vec<String>, Refusal> {
    let mut found = BTreeSet::new();
    for Touch { url, writes } in signing::touches(request, bucket)? {
        let is_around = |folder: &&String| is_in(&url, folder);
        let Some(folder) = scope.folders.iter().find(is_around) else {
            return Err(signing::denied(&format!(
                "{url} is in no location that the table has for itself. Ask for the table that \
                 owns the file, and end the prefix of a list with /"
            )));
        };

        if writes && !scope.written.iter().any(|folder| is_around(&folder)) {
            return Err(signing::denied(&format!(
                "you may only read {url}. Writing needs INSERT, UPDATE or DELETE on the table, and \
                 is not possible at a point in time or across main and branch"
            )));
        }
        found.insert(folder);
    }
    Ok(found.into_iter().cloned().collect())
}
