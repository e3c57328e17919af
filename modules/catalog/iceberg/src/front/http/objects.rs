//! The REST operations on tables and views (*objects*): list, load, create, commit, register, drop
//! and rename.
//!
//! `Call::run` in `http.rs` calls one method for each route, such as `load` for `GET
//! /v1/{prefix}/namespaces/{namespace}/tables/{table}`. Reads are answered from the state. Writes
//! go to `prepare`, which makes the new metadata file (*document*) and the command.
//! `Evaluation::Read` asks the host to read files, and then to evaluate the request again.
//!
//! A `Call` is one request with the state that it reads. *Levels* are the parts of a namespace's
//! name, a *warehouse* is a catalog, and *keys* are vended credentials for the storage. A
//! *securable* is an object in the form that privileges name.

use quorate_guest::{Evaluation, HttpAnswer, Reply, Then, Writing};
use quorate_sql::ObjectPrivilege;

use super::batch::SHORT_BYTES_MAX;
use super::pages::Page;
use super::path::parameter;
use super::{Call, Evaluated, reply};
use crate::format::metadata::json::{Object as Json, request};
use crate::format::metadata::{Cleanup, Commit, Identifier, NewTable, NewView};
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::appends::Company;
use crate::prepare::unchecked::Served;
use crate::prepare::{Place, Prepared};
use crate::shared::grants::Securable;
use crate::shared::names::Name;
use crate::state::command::{Action, Command, Named};
use crate::state::delegation::Keys;
use crate::state::model::{Kind, Object};
use crate::state::{answer, keys};

impl Call<'_> {
    pub(super) fn list(&self, kind: Kind) -> Evaluated {
        let levels = self.levels();
        let namespace = self.listed_namespace(&levels)?;
        let page = Page::of(self.request)?;
        let access = self.scope.access();
        let from = page.after.clone().unwrap_or_default();
        let visible = access.visible(self.warehouse_id()?, namespace);

        let found = keys::entries(access.store, &visible, namespace, &Name::Any, from);
        let found =
            found.filter(|(_, entry)| entry.kind == kind && visible.has(entry.kind, entry.id));
        let names = found.map(|(name, _)| name);
        // The scan begins at the last name of the previous page, so that name is skipped.
        let names = names.skip_while(|name| Some(name) == page.after.as_ref());

        let answer = page.answer("identifiers", names, |out, name| {
            out.open('{');
            out.field("namespace").strings(&levels);
            out.field("name").string(name);
            out.close('}');
        });
        answer.map(reply)
    }

    pub(super) fn load(&self, kind: Kind) -> Evaluated {
        let object = self.object(kind)?;
        let on = object.securable(self.warehouse_id()?);
        self.scope.access().check(ObjectPrivilege::Select, on, &object.name)?;

        let wanted = parameter(self.request, "snapshots")?.map(|text| text.to_ascii_lowercase());
        let is_partial = match wanted.as_deref() {
            None | Some("all") => false,
            Some("refs") => kind == Kind::Table,
            Some(_) => {
                let message = "Invalid value for snapshots: use all or refs";
                return Err(Refusal::new(Reason::Invalid, message));
            }
        };

        // Three kinds of clients must not get the stored metadata file: an engine that loads a view
        // in the name of its users (`acting.rs`), a client on a branch that has not written the
        // object (`branches.rs`), and a client that loads a table at a point in time
        // (`moments.rs`).
        if let Some(evaluated) = self.view_for_actor(&object).or_else(|| self.inherited(&object)) {
            return evaluated;
        }
        if let Some(shown) = self.moment
            && kind == Kind::Table
        {
            return self.load_at(shown, &object, is_partial);
        }

        let mut keys = self.wanted_keys(&object);
        // On a branch, DuckDB's keys must also let it put delete files beside the data files of the
        // main catalog. The host may have to read files to find these places.
        if let Some(read) = self.allow_uploads(&object, keys.as_mut()) {
            return Ok(read);
        }
        if let Some(evaluation) = self.unchecked(&object, keys.as_ref())? {
            return Ok(evaluation);
        }

        let etag = answer::etag(&object, is_partial);
        // A client that wants keys never gets 304: its keys may have expired, although the metadata
        // is the same.
        if keys.is_none() && self.knows(&etag) {
            return Ok(reply(HttpAnswer::new(304).with_header("etag", etag)));
        }
        match is_partial {
            true => self.scope.load_without_history(&object, keys.as_ref()),
            false => Ok(reply(answer::loaded(&object, keys.as_ref()))),
        }
    }

    /// Serves an object whose metadata file an earlier release has accepted without a check for
    /// *client settings*. These are properties that an engine takes as its own configuration, so a
    /// writer of the table could use them against other users' engines. Answers with a copy that
    /// lacks these settings. Returns `None` if the client may get the stored file.
    pub(super) fn unchecked(
        &self,
        object: &Object,
        keys: Option<&Keys>,
    ) -> Result<Option<Evaluation<Command>>, Refusal> {
        Ok(match self.scope.served(self.warehouse(), object)? {
            Served::Stored => None,
            Served::Read(location) => Some(Evaluation::Read(vec![location])),
            Served::Copy(metadata, documents) => {
                let answer = answer::loaded(&Object { metadata, ..object.clone() }, keys);
                // The copy claims no location for this cluster, and none is checked for its owner.
                let (claims, owned) = Default::default();
                let then = Then::Reply(Reply::http(answer));
                Some(Evaluation::Write(Writing { claims, owned, documents, then }))
            }
        })
    }

    /// Returns whether the client has the metadata with this `ETag` already.
    pub(super) fn knows(&self, etag: &str) -> bool {
        let Some(known) = self.request.header("if-none-match") else { return false };
        let etag = self.answered_etag(etag);
        known
            .split(',')
            .map(str::trim)
            .any(|tag| tag == "*" || tag.trim_start_matches("W/") == etag)
    }

    pub(super) fn exists(&self, kind: Kind) -> Evaluated {
        self.object(kind).map(|_| reply(HttpAnswer::new(204)))
    }

    pub(super) fn create_table(&self) -> Evaluated {
        let place = self.place_to_create(Kind::Table)?;
        self.proceed(self.scope.prepare_table(&place, NewTable::parse(&self.request.body)?)?)
    }

    pub(super) fn create_view(&self) -> Evaluated {
        let place = self.place_to_create(Kind::View)?;
        self.proceed(self.scope.prepare_view(&place, NewView::parse(&self.request.body)?)?)
    }

    /// Returns the namespace in the path, if the caller may create a table or view there.
    pub(super) fn place_to_create(&self, kind: Kind) -> Result<Place, Refusal> {
        self.scope.place_for(Some(kind.creation()), self.warehouse(), &self.levels())
    }

    pub(super) fn commit(&self, kind: Kind) -> Evaluated {
        // The host evaluates a commit twice: first to learn which metadata file to read, and then
        // with that file. To avoid parsing a long body twice, the first evaluation asks for the
        // file without looking at the body.
        if self.scope.documents.is_empty() {
            let is_long = self.request.body.len() > SHORT_BYTES_MAX;
            match self.object(kind) {
                Ok(object)
                    if is_long && self.scope.may_write(object.securable(self.warehouse_id()?)) =>
                {
                    return Ok(Evaluation::Read(vec![self.scope.to_read(&object)]));
                }
                Err(why) if why.reason == Reason::Denied && self.place_to_create(kind).is_err() => {
                    return Err(why);
                }
                _ => {}
            }
        }

        let mut commit = Commit::parse(&self.request.body)?;
        commit.cleanup = self.cleanup();
        let object = (self.warehouse(), &self.levels()[..], self.name());
        // Appends that wait for the same table can join this commit, as its `company`.
        self.with_waiting(
            |body| Commit::parse(body).ok(),
            |company| self.proceed(self.scope.prepare_commit(kind, object, &commit, company)?),
        )
    }

    /// Tells from the request's headers which files the client will delete after it has expired
    /// snapshots. PyIceberg deletes none. Java's library loads the table again first, and so spares
    /// the files of snapshots that the catalog has kept. Any other client is assumed to delete the
    /// files of all snapshots that its request names, unless it sends `quorate-expiry: partial`.
    fn cleanup(&self) -> Cleanup {
        let header = |name| self.request.header(name).unwrap_or_default();
        let version = header("x-client-version");
        if version.starts_with("PyIceberg") || header("user-agent").starts_with("PyIceberg") {
            Cleanup::Nothing
        } else if version.starts_with("Apache Iceberg")
            || header("quorate-expiry").eq_ignore_ascii_case("partial")
        {
            Cleanup::Removed
        } else {
            Cleanup::Named
        }
    }

    pub(super) fn commit_transaction(&self) -> Evaluated {
        let on = Securable::catalog(self.warehouse_id()?);
        self.scope.access().check_seen(on, self.warehouse())?;

        let mut commits = Commit::parse_transaction(&self.request.body)?;
        for (_, commit) in &mut commits {
            commit.cleanup = self.cleanup();
        }

        let run = |company: &Company<'_>| {
            let prepared = self.scope.prepare_transaction(self.warehouse(), &commits, company)?;
            match prepared {
                Some(prepared) => self.proceed(prepared),
                None => Ok(reply(HttpAnswer::new(204))),
            }
        };

        // DuckDB sends each commit as a transaction. So a transaction of one table takes waiting
        // appends along, as a plain commit does.
        let [(table, _)] = &commits[..] else {
            // `tentatively` lets the checks of a commit put off reading the files that they need.
            // The host can then read those files while it writes the new ones.
            return self.scope.tentatively(&Company::of(commits.len()), run);
        };
        self.with_waiting(
            |body| {
                let mut changes = Commit::parse_transaction(body).ok()?;
                let (other, commit) = changes.pop()?;
                (changes.is_empty() && other == *table).then_some(commit)
            },
            run,
        )
    }

    pub(super) fn register(&self, kind: Kind) -> Evaluated {
        let place = self.place_to_create(kind)?;
        let body = Json::parse(request(&self.request.body)?)?;
        let name = body.need("name")?;
        let location = body.need::<String>("metadata-location")?;
        let overwrite = body.get("overwrite")?.unwrap_or(false);
        let is_import = body.get("quorate-import")?.unwrap_or(false);
        self.proceed(self.scope.register_as(
            kind,
            &place,
            name,
            &location,
            (overwrite, is_import),
        )?)
    }

    pub(super) fn drop(&self, kind: Kind) -> Evaluated {
        let object = self.object(kind)?;
        let purge = parameter(self.request, "purgeRequested")?;
        // The case is ignored, because PyIceberg writes `True`.
        let purge = purge.is_some_and(|purge| purge.eq_ignore_ascii_case("true"));
        self.log(Action::Drop { object: named(object), purge })
    }

    /// Removes a table from this catalog, so that another catalog can register it. The answer must
    /// contain the table's last metadata file. So the host reads that file first, and the table
    /// stays here if the read fails.
    pub(super) fn unregister(&self) -> Evaluated {
        let object = self.object(Kind::Table)?;
        let pointer = object.metadata.clone();
        let logged = self.log(Action::Drop { object: named(object), purge: false })?;
        Ok(match self.scope.metadata(&pointer)? {
            Some(_) => logged,
            None => Evaluation::Read(vec![pointer.location]),
        })
    }

    pub(super) fn rename(&self, kind: Kind) -> Evaluated {
        let body = Json::parse(request(&self.request.body)?)?;
        let from = Identifier::parse(body.need_raw("source")?)?;
        let to = Identifier::parse(body.need_raw("destination")?)?;
        let object = self.scope.object(kind, self.warehouse(), &from.namespace, &from.name)?;
        let place = self.scope.place(self.warehouse(), &to.namespace)?;
        let (object, namespace, name) = (named(object), place.namespace.id, to.name);
        self.log(Action::Rename { object, namespace, name })
    }

    /// Accepts a report about a scan or a commit. The catalog does not use it.
    pub(super) fn report_metrics(&self) -> Evaluated {
        let answer = self.exists(Kind::Table)?;
        let body = Json::parse(request(&self.request.body)?)?;
        let kind: String = body.need("report-type")?;
        if !["scan-report", "commit-report"].contains(&kind.as_str()) {
            return Err(Refusal::new(Reason::Invalid, "Cannot parse field report-type"));
        }
        body.need::<String>("table-name")?;
        Ok(answer)
    }

    /// Returns the table or view in the path.
    pub(super) fn object(&self, kind: Kind) -> Result<Object, Refusal> {
        self.scope.object(kind, self.warehouse(), &self.levels(), self.name())
    }

    /// Turns the result of `prepare` into the evaluation for the host.
    fn proceed(&self, prepared: Prepared) -> Evaluated {
        // A commit that changes nothing is answered with the present metadata. As in `load`, some
        // clients must get a copy instead of the stored file.
        if let Prepared::Unchanged(object) | Prepared::Repeated(object) = &prepared
            && let Some(evaluated) =
                self.inherited(object).or_else(|| self.unchecked(object, None).transpose())
        {
            return self.scope.check_load(object).and(evaluated);
        }

        let unchanged = |object: &Object| Reply::http(answer::loaded(object, None));
        // Asks for a read, or tries the command and returns it with its files. If nothing changes,
        // `unchanged` makes the answer.
        self.scope.take_step(self.client, prepared, unchanged)
    }
}

/// Returns the id, namespace and name by which a command refers to an object.
fn named(object: Object) -> Named {
    Named { id: object.id, namespace: object.namespace, name: object.name }
}
