//! Operations on tables and views.

use quorate_guest::{Evaluation, HttpAnswer, Reply, Then, Writing};
use quorate_sql::ObjectPrivilege;

use super::pages::Page;
use super::path::parameter;
use super::{Call, Evaluated, reply};
use crate::iceberg::command::{Action, Named};
use crate::iceberg::delegation::{self, Keys};
use crate::iceberg::metadata::json::{Object as Json, request};
use crate::iceberg::metadata::{Commit, Identifier, NewTable, NewView};
use crate::iceberg::model::{Kind, Object};
use crate::iceberg::prepare::Prepared;
use crate::iceberg::refusal::{Reason, Refusal};
use crate::iceberg::{answer, folders, keys};
use crate::shared::names::Name;

impl Call<'_> {
    pub(super) fn list(&self, kind: Kind) -> Evaluated {
        let (namespace, levels) = (self.namespace_id()?, self.levels());
        let page = Page::of(self.request)?;
        let (access, from) = (self.scope.access(), page.after.clone().unwrap_or_default());
        let visible = access.visible(self.warehouse_id()?, namespace);
        let found = keys::entries(access.store, &visible, namespace, &Name::Any, from);
        let found = found.filter(|(_, one)| one.kind == kind && visible.has(one.kind, one.id));
        let names = found.map(|(name, _)| name);
        let names = names.skip_while(|name| Some(name) == page.after.as_ref());
        let answer = page.answer("identifiers", names, |out, name| {
            out.open('{');
            answer::levels(out.field("namespace"), &levels);
            out.field("name").string(name);
            out.close('}');
        });
        answer.map(reply)
    }

    pub(super) fn load(&self, kind: Kind) -> Evaluated {
        let object = self.object(kind)?;
        let on = object.securable(self.warehouse_id()?);
        self.scope.access().check(ObjectPrivilege::Select, on, &object.name)?;
        let is_partial = match parameter(self.request, "snapshots")?.as_deref() {
            None | Some("all") => false,
            Some("refs") => kind == Kind::Table,
            Some(_) => {
                let message = "Invalid value for snapshots: use all or refs";
                return Err(Refusal::new(Reason::Invalid, message));
            }
        };
        let keys = Keys::wanted(self.request, &self.scope.access(), &object);
        let etag = answer::etag(&object, is_partial);
        let known = self.request.header("if-none-match").unwrap_or_default();
        let is_known = |tag: &str| tag == "*" || tag.trim_start_matches("W/") == etag;
        // The keys that the client knows may have expired, although the metadata is the same.
        if keys.is_none() && known.split(',').map(str::trim).any(is_known) {
            return Ok(reply(HttpAnswer::new(304).with_header("etag", etag)));
        }
        match is_partial {
            true => self.scope.without_history(&object, keys.as_ref()),
            false => Ok(reply(answer::loaded(&object, keys.as_ref()))),
        }
    }

    /// Answers with new keys of the storage for a table.
    pub(super) fn load_credentials(&self) -> Evaluated {
        let (object, access) = (self.object(Kind::Table)?, self.scope.access());
        let on = object.securable(self.warehouse_id()?);
        access.check(ObjectPrivilege::Select, on, &object.name)?;
        match Keys::of(&access, &object) {
            Some(keys) => Ok(reply(answer::credentials(&keys))),
            None => {
                let message = format!(
                    "The catalog {} gives no keys of the storage to engines: its property '{}' is \
                     not true, or its warehouse is a folder on a disk",
                    self.warehouse(),
                    delegation::PROPERTY
                );
                Err(Refusal::new(Reason::Unsupported, message))
            }
        }
    }

    pub(super) fn exists(&self, kind: Kind) -> Evaluated {
        self.object(kind).map(|_| reply(HttpAnswer::new(204)))
    }

    pub(super) fn create_table(&self) -> Evaluated {
        let request = NewTable::parse(&self.request.body)?;
        let place = self.scope.place(self.warehouse(), &self.levels())?;
        if !request.is_staged {
            return self.proceed(self.scope.create_table(&place, request)?);
        }
        let name = request.name.clone();
        let (table, documents) = self.scope.stage_table(&place, request)?;
        let metadata = String::from_utf8(table.to_json()?).unwrap_or_default();
        let keys = match delegation::is_wanted(self.request) {
            true => {
                let folder = folders::normal(&table.location)?;
                Keys::of_staged(&self.scope.access(), &place, &name, folder)
            }
            false => None,
        };
        let answer = Reply::http(answer::shown(None, &metadata, None, keys.as_ref()));
        Ok(match documents.is_empty() {
            true => Evaluation::Reply(answer),
            false => {
                let (claims, owned) = Default::default();
                Evaluation::Write(Writing { claims, owned, documents, then: Then::Reply(answer) })
            }
        })
    }

    pub(super) fn create_view(&self) -> Evaluated {
        let request = NewView::parse(&self.request.body)?;
        let place = self.scope.place(self.warehouse(), &self.levels())?;
        self.proceed(self.scope.create_view(&place, request)?)
    }

    pub(super) fn commit(&self, kind: Kind) -> Evaluated {
        // The host evaluates the request again with the document. Parses the body only then.
        if self.scope.documents.is_empty()
            && let Ok(object) = self.object(kind)
        {
            return Ok(Evaluation::Read(vec![object.metadata.location]));
        }
        let commit = Commit::parse(&self.request.body)?;
        let object = (self.warehouse(), &self.levels()[..], self.name());
        self.proceed(self.scope.commit(kind, object, &commit)?)
    }

    pub(super) fn commit_transaction(&self) -> Evaluated {
        let commits = Commit::parse_transaction(&self.request.body)?;
        match self.scope.transaction(self.warehouse(), &commits)? {
            Some(prepared) => self.proceed(prepared),
            None => Ok(reply(HttpAnswer::new(204))),
        }
    }

    pub(super) fn register(&self, kind: Kind) -> Evaluated {
        let body = Json::parse(request(&self.request.body)?)?;
        let (name, location) = (body.need("name")?, body.need::<String>("metadata-location")?);
        let overwrite = body.get("overwrite")?.unwrap_or(false);
        let place = self.scope.place(self.warehouse(), &self.levels())?;
        self.proceed(self.scope.register(kind, &place, name, &location, overwrite)?)
    }

    pub(super) fn drop(&self, kind: Kind) -> Evaluated {
        let object = self.object(kind)?;
        let purge = parameter(self.request, "purgeRequested")?;
        // PyIceberg writes `True`.
        let purge = purge.is_some_and(|purge| purge.eq_ignore_ascii_case("true"));
        self.log(Action::Drop { object: named(object), purge })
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
        let body = Json::parse(request(&self.request.body)?)?;
        let kind: String = body.need("report-type")?;
        if !["scan-report", "commit-report"].contains(&kind.as_str()) {
            return Err(Refusal::new(Reason::Invalid, "Cannot parse field report-type"));
        }
        body.need::<String>("table-name")?;
        self.exists(Kind::Table)
    }

    /// Returns the table or view in the path.
    fn object(&self, kind: Kind) -> Result<Object, Refusal> {
        self.scope.object(kind, self.warehouse(), &self.levels(), self.name())
    }

    fn proceed(&self, prepared: Prepared) -> Evaluated {
        let unchanged = |object: &Object| Reply::http(answer::loaded(object, None));
        self.scope.proceed(self.client, prepared, unchanged)
    }
}

fn named(object: Object) -> Named {
    Named { id: object.id, namespace: object.namespace, name: object.name }
}
