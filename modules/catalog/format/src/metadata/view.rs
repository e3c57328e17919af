//! The metadata document of a view, which the view specification describes.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::error::{Error, Result, ensure};
use super::json::{Json, Object, Output, find_number, request, text_of};
use super::properties::check_codec;
use super::schema::Schema;
use super::table::{FORMAT_VERSION_MAX, Numbered, find, without_slash};

mod change;

pub(super) use change::ViewChange;

/// The only version of the format.
const FORMAT_VERSION: i32 = 1;
/// The fields that [`View`] has. All others are kept as they are.
const KNOWN: [&str; 8] = [
    "view-uuid",
    "format-version",
    "location",
    "schemas",
    "current-version-id",
    "versions",
    "version-log",
    "properties",
];

/// The metadata document of a view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View<'a> {
    /// The UUID.
    pub uuid: String,
    /// The folder of the view, without a slash at its end.
    pub location: String,
    /// The version that readers get.
    pub current_version_id: i32,
    /// All schemas.
    pub schemas: Vec<Numbered<'a>>,
    /// The versions, each with a query. Their number is limited by `version.history.num-entries`.
    pub versions: Vec<Numbered<'a>>,
    /// The properties.
    pub properties: BTreeMap<String, String>,
    /// The times in milliseconds since 1970 at which versions became current.
    pub(super) version_log: Vec<(i64, i32)>,
    /// All other fields.
    pub(super) others: Vec<(String, Json<'a>)>,
}

/// The facts about a version of a view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ViewVersion {
    /// The number of the version in its view.
    pub id: i32,
    /// The client's clock, in milliseconds since 1970.
    pub timestamp_ms: i64,
    /// The schema of the result.
    pub schema_id: i32,
    /// The queries by dialect, in lower case.
    pub queries: BTreeMap<String, String>,
    /// The representations that are not SQL, as JSON.
    pub others: Vec<String>,
    /// The catalog of names that name none.
    pub default_catalog: Option<String>,
    /// The namespace of names that name none.
    pub default_namespace: Vec<String>,
    /// The facts that the client has noted, such as its name.
    pub summary: BTreeMap<String, String>,
}

impl ViewVersion {
    /// Reads a version.
    fn parse(json: &str) -> Result<Self> {
        let object = Object::parse(json)?;
        let (mut queries, mut others) = (BTreeMap::new(), Vec::new());
        for json in object.need::<Vec<&RawValue>>("representations")? {
            let representation = Object::parse(json.get())?;
            if representation.need::<String>("type")? != "sql" {
                others.push(json.get().to_owned());
                continue;
            }
            let dialect = representation.need::<String>("dialect")?.to_lowercase();
            let other = queries.insert(dialect.clone(), representation.need("sql")?);
            ensure(other.is_none(), || {
                format!("Invalid view version: Cannot add multiple queries for dialect {dialect}")
            })?;
        }
        Ok(Self {
            id: object.need("version-id")?,
            timestamp_ms: object.need("timestamp-ms")?,
            schema_id: object.need("schema-id")?,
            queries,
            others,
            default_catalog: object.get("default-catalog")?,
            default_namespace: object.need("default-namespace")?,
            summary: object.need("summary")?,
        })
    }

    /// Returns a text that is equal for versions that behave alike, whoever made them and when.
    fn fingerprint(&self) -> String {
        let mut out = Output::default();
        out.open('[');
        out.number(self.schema_id);
        out.map(&self.queries);
        out.list(self.others.iter().map(String::as_str));
        out.string(self.default_catalog.as_deref().unwrap_or_default());
        out.strings(&self.default_namespace);
        out.map(&self.summary);
        out.close(']');
        out.finish()
    }
}

impl<'a> View<'a> {
    /// Reads a metadata document.
    ///
    /// # Errors
    /// Fails if the text is no metadata document of a view.
    pub fn parse(document: &'a [u8]) -> Result<Self> {
        let object = Object::parse(text_of(document)?)?;
        let version: i32 = object.need("format-version")?;
        ensure(version == FORMAT_VERSION, || format!("Unsupported format version: {version}"))?;
        let numbered = |list: &str, id: &str| {
            let items = object.need::<Vec<&'a RawValue>>(list)?.into_iter();
            let items = items.map(|item| {
                let number = i32::try_from(find_number(item.get(), id)?);
                let id = number.map_err(|_| Error::Invalid(format!("Invalid id in {list}")))?;
                Ok(Numbered { id, json: Json::Borrowed(item.get()) })
            });
            items.collect::<Result<Vec<_>>>()
        };
        let log = object.need::<Vec<&RawValue>>("version-log")?.into_iter().map(|entry| {
            let entry = Object::parse(entry.get())?;
            Ok((entry.need("timestamp-ms")?, entry.need("version-id")?))
        });
        Ok(Self {
            uuid: object.need("view-uuid")?,
            location: without_slash(&object.need::<String>("location")?),
            current_version_id: object.need("current-version-id")?,
            schemas: numbered("schemas", "schema-id")?,
            versions: numbered("versions", "version-id")?,
            properties: object.get("properties")?.unwrap_or_default(),
            version_log: log.collect::<Result<_>>()?,
            others: object.others(&KNOWN),
        })
    }

    /// Returns the version that readers get.
    ///
    /// # Errors
    /// Fails if the document has no such version, or if it is invalid.
    pub fn current_version(&self) -> Result<ViewVersion> {
        ViewVersion::parse(find(&self.versions, self.current_version_id, "view version")?)
    }

    /// Returns the schema of the version that readers get.
    ///
    /// # Errors
    /// As [`current_version`](Self::current_version).
    pub fn schema(&self) -> Result<Schema> {
        Schema::parse(find(&self.schemas, self.current_version()?.schema_id, "schema")?)
    }

    /// Checks a document that another catalog has written, before it is registered here.
    ///
    /// # Errors
    /// Fails if clients could not read the view.
    pub fn check(&self) -> Result<()> {
        check_codec(&self.properties)?;
        self.versions.iter().try_for_each(|version| ViewVersion::parse(&version.json).map(drop))?;
        self.schema()?.check(FORMAT_VERSION_MAX)
    }

    /// Returns the document as JSON.
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = Output::default();
        out.open('{');
        out.field("view-uuid").string(&self.uuid);
        out.field("format-version").number(FORMAT_VERSION);
        out.field("location").string(&self.location);
        out.field("properties").map(&self.properties);
        out.field("schemas").list(self.schemas.iter().map(|schema| &*schema.json));
        out.field("current-version-id").number(self.current_version_id);
        out.field("versions").list(self.versions.iter().map(|version| &*version.json));
        out.field("version-log").objects(&self.version_log, |out, (time, version)| {
            out.field("timestamp-ms").number(*time);
            out.field("version-id").number(*version);
        });
        for (name, json) in &self.others {
            out.field(name).raw(json);
        }
        out.close('}');
        out.into_bytes()
    }
}

/// A request to create a view.
#[derive(Debug, Clone)]
pub struct NewView<'a> {
    /// The name in the namespace.
    pub name: String,
    /// The folder, if the client wants a certain one.
    pub location: Option<String>,
    /// The properties.
    pub properties: BTreeMap<String, String>,
    schema: &'a str,
    version: &'a str,
}

impl<'a> NewView<'a> {
    /// Reads a `CreateViewRequest`.
    ///
    /// # Errors
    /// Fails if the body is not such a request.
    pub fn parse(body: &'a [u8]) -> Result<Self> {
        let object = Object::parse(request(body)?)?;
        Ok(Self {
            name: object.need("name")?,
            location: object.get("location")?,
            properties: object.get("properties")?.unwrap_or_default(),
            schema: object.need_raw("schema")?,
            version: object.need_raw("view-version")?,
        })
    }

    /// Returns the first document of the view. `location` is its folder.
    ///
    /// # Errors
    /// Fails if schema or version are invalid.
    pub fn build(self, location: &str, uuid: &str, now_ms: i64) -> Result<View<'a>> {
        check_codec(&self.properties)?;
        let empty = View {
            uuid: uuid.to_owned(),
            location: without_slash(location),
            current_version_id: 0,
            schemas: Vec::new(),
            versions: Vec::new(),
            properties: self.properties,
            version_log: Vec::new(),
            others: Vec::new(),
        };
        let mut change = ViewChange::of(empty, now_ms);
        change.add_schema(self.schema)?;
        change.add_first_version(self.version)?;
        change
            .finish()?
            .ok_or_else(|| Error::Invalid("Invalid view: no versions were added".into()))
    }
}
