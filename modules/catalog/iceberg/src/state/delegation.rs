//! Decides which credentials for the storage (*keys*) an engine gets with a table. Iceberg calls
//! this access delegation, and the manual says vended credentials.
//!
//! An engine gets keys if it asks for them, if the catalog has the property [`PROPERTY`], and if
//! the user may read the table. The catalog only names the folders and the access. The frontend
//! that sends the answer inserts the keys from its own configuration, so they are in no log and no
//! state.
//!
//! With `SIGNING`, an engine can instead have each of its requests signed. [`Keys`] decides on
//! both, so a signature allows what temporary keys would allow.
//!
//! Keys on a branch read the folders of the table, and write only the table's location on the
//! branch. DuckDB puts its delete files beside the data files, so its keys may also *upload* files
//! that are named like delete files into the other folders. A merge leaves the files in the
//! branch's folder, and adds that folder to the table's earlier locations. So keys in the main
//! catalog (the *lake*) write there too. A *policy* is the text with which the store limits
//! temporary keys to some folders.
//!
//! A table's *folders* are its present and earlier locations, and its *paths*, which properties
//! such as `write.data.path` name. A *staged* table is one that a later commit will create. A
//! *spelling* is the way in which a client writes a URL, such as `s3a://` for `s3://`. In an object
//! of privileges, the id `ALL` stands for all databases or tables.

use std::collections::BTreeMap;

use quorate_guest::store::prefix_end;
use quorate_guest::{BodyPart, Codec as _, Delegation, HttpRequest, KeyScope, percent_encode};
use quorate_sql::ObjectPrivilege;

use super::client_settings::PATH_STYLE;
use super::holds::UNREGISTERED;
use super::keys::{NAMESPACES, OWNERS, STAGED, WAREHOUSES};
use super::model::{Kind, Object, Place, Properties, Warehouse};
use super::owners::{self, Holder, Part};
use super::rules::{Switches, merge_only};
use super::{branches, creators};
use crate::format::folders::{Spelling, is_in};
use crate::format::names::encode_levels;
use crate::shared::grants::{ALL, Access, Securable};
pub use crate::state::records::command::Ways;

/// The property of a catalog that lets engines get keys. StarRocks gives it to its own catalogs.
pub const PROPERTY: &str = "iceberg.catalog.vended-credentials-enabled";
/// The property of a catalog that lets engines have their requests to S3 signed.
pub(crate) const SIGNING: &str = "iceberg.catalog.remote-signing-enabled";
/// The header with the ways in which an engine can use the storage, separated by commas.
const HEADER: &str = "x-iceberg-access-delegation";
/// A user may stage a table name several times. The keys open the folders of this many of the
/// latest stagings.
const STAGINGS_MAX: u32 = 3;
/// The number of folders for which an answer repeats the keys.
const PREFIXES_MAX: usize = 16;
/// The greatest length of a policy at AWS and at MinIO, in characters.
const POLICY_CHARS_MAX: usize = 2048;
/// The characters that a policy needs apart from its folders: for the actions, the bucket and the
/// KMS key.
const POLICY_FRAME_CHARS: usize = 560;
/// The characters that a policy needs for each folder, in addition to the folder's URL.
const POLICY_FOLDER_CHARS: usize = 20;

/// The keys for one table.
pub struct Keys {
    /// The folders that the keys open. The first one is the table's location.
    folders: Vec<String>,
    writes: bool,
    /// The folders among `folders` that even a writer only reads.
    only_read: Vec<String>,
    /// The patterns of the files that a writer may put into those folders nevertheless.
    pub(crate) uploads: Vec<String>,
    is_on_branch: bool,
    /// The path of the table in the REST protocol.
    route: String,
    spelling: Spelling,
    /// The ways in which the client may reach the storage: with keys, with signatures, or both.
    ways: Ways,
    /// The value of [`PATH_STYLE`] in the catalog. DuckDB looks for it only beside the keys.
    path_style: Option<String>,
}

impl Ways {
    pub const KEYS: Self = Self { keys: true, signatures: false };
    pub const SIGNATURES: Self = Self { keys: false, signatures: true };

    /// Returns the ways that the header of a request names.
    pub fn asked(request: &HttpRequest) -> Self {
        let ways = request.header(HEADER).unwrap_or_default();
        let has = |name: &str| ways.split(',').any(|way| way.trim().eq_ignore_ascii_case(name));
        Self { keys: has("vended-credentials"), signatures: has("remote-signing") }
    }

    /// Returns the ways that a catalog has switched on, and that its kind of storage supports.
    pub fn offered(Warehouse { properties, location, .. }: &Warehouse) -> Self {
        Self {
            keys: is_on(properties, PROPERTY) && !location.starts_with("file:"),
            signatures: is_on(properties, SIGNING) && location.starts_with("s3:"),
        }
    }

    fn any(self) -> bool {
        self.keys || self.signatures
    }
}

fn is_on(properties: &Properties, name: &str) -> bool {
    properties.get(name).is_some_and(|it| it.eq_ignore_ascii_case("true"))
}

/// Returns whether a catalog has vending on, but is a directory, for which no keys exist.
pub fn vends_directory(warehouse: &Warehouse) -> bool {
    is_on(&warehouse.properties, PROPERTY) && warehouse.location.starts_with("file:")
}

/// Returns whether a client asks for keys or signatures.
pub fn is_wanted(request: &HttpRequest) -> bool {
    Ways::asked(request).any()
}

/// Returns whether engines can get keys or signatures for the tables of a warehouse.
pub fn gives_keys(warehouse: &Warehouse) -> bool {
    Ways::offered(warehouse).any()
}

/// Returns whether a policy can name a folder. In a policy, `*` is a wildcard and `$` begins a
/// variable.
pub fn is_nameable(url: &str) -> bool {
    !url.contains(['*', '$'])
}

/// Returns whether the shortest policy has room for the folders of a table. That policy names the
/// location twice, leaves out a folder that lies within another, and escapes each character that is
/// not ASCII.
pub fn fits_policy(location: &str, folders: &[&str]) -> bool {
    let escaped =
        |c: char| if c.is_ascii() { 1 + usize::from(c == '"') } else { 6 * c.len_utf16() };
    let chars = |url: &str| POLICY_FOLDER_CHARS + url.chars().map(escaped).sum::<usize>();
    let is_named = |url: &&str| is_nameable(url) && !folders.iter().any(|outer| is_in(url, outer));
    let named: usize = folders.iter().copied().filter(is_named).map(chars).sum();
    POLICY_FRAME_CHARS + chars(location) + named <= POLICY_CHARS_MAX
}

/// Returns whether the caller may read a folder that a table on a branch has from the lake. The
/// lake may have given the folder to a later table, or to another catalog.
pub(crate) fn may_inherit(access: &Access<'_>, warehouse: u64, table: &Object, url: &str) -> bool {
    if access.may(ObjectPrivilege::Select, Securable::object(warehouse, ALL, Kind::Table, ALL)) {
        return true;
    }
    // An unregistered table has left this catalog, and another catalog may have its files now.
    if UNREGISTERED.contains(access.store, &table.id) {
        return false;
    }

    // Ids only grow, so a higher one is that of a later table.
    let owners = owners::overlapping(access.store, Part::Locations, url, "");
    owners.iter().all(|id| *id <= table.id)
}

/// Returns whether a URL ends with a random id, as `orders-3fa85f64` does. Such a URL still tells
/// its folder from the others when `further_prefixes` cuts off the last character.
///
/// The id has 8 hexadecimal digits in the folders that this catalog names, or 32 if it is a UUID
/// without hyphens. A date, as in `orders-20240131`, has 8 digits too, but is not random.
fn has_random_end(url: &str) -> bool {
    let end = url.rsplit('-').next().unwrap_or_default();
    let is_date = end.starts_with("20") && end.parse::<u32>().is_ok();
    [8, 32].contains(&end.len()) && end.bytes().all(|byte| byte.is_ascii_hexdigit()) && !is_date
}

impl Keys {
    /// Returns the keys for a table if the request asks for them and the caller gets any.
    pub fn wanted(request: &HttpRequest, access: &Access<'_>, object: &Object) -> Option<Self> {
        if !is_wanted(request) {
            return None;
        }
        Self::of(access, object)?.by(Ways::asked(request))
    }

    /// Returns the keys for a table. They also open its earlier folders, where it still has files,
    /// and its paths that no other table shares. Returns `None` for a view, if the catalog gives
    /// no keys, or if the caller may not read the table.
    pub fn of(access: &Access<'_>, object: &Object) -> Option<Self> {
        let namespace = NAMESPACES.get(access.store, &object.namespace)?;
        let warehouse = WAREHOUSES.get(access.store, &namespace.warehouse)?;
        let on = object.securable(warehouse.id);
        // `left` has the earlier locations.
        let folders = [&object.location].into_iter().chain(&object.left).cloned().collect();
        let place = Place { warehouse, namespace };
        let mut keys = Self::on(access, on, &place, &object.name, folders)?;
        if object.kind != Kind::Table {
            return None;
        }

        keys.writes = keys.writes && (keys.is_on_branch || !is_protected(access, &place, object));

        let branch = branches::of(access.store, &place.warehouse);
        let warehouse_location =
            branch.map_or(place.warehouse.location, |branch| branch.warehouse_location);
        keys.folders.extend(owners::own_paths(access.store, object.id, &warehouse_location));

        // On a branch, all folders but the location have the lake's files, and are only read.
        if keys.is_on_branch {
            let is_open = |url: &str| may_inherit(access, place.warehouse.id, object, url);
            keys.folders.retain(|url| *url == object.location || is_open(url));
            keys.only_read = keys.folders[1..].to_vec();
        }

        // A table may have moved away from a folder that no policy can name. Leave that folder out,
        // so that the table still gets keys for its present location.
        if is_nameable(&object.location) {
            keys.folders.retain(|url| is_nameable(url));
        }
        Some(keys.spelled(object.metadata.spelling()))
    }

    /// Returns the keys for the last tables with this name that a user has staged, if there are
    /// any. An engine renews them while it writes the first rows.
    pub fn of_stagings(access: &Access<'_>, place: &Place, name: &str, user: u64) -> Option<Self> {
        let staged = STAGED.prefix(&(place.namespace.id, name.to_owned(), user));
        let last = access.store.scan(&staged, &prefix_end(&staged), true, STAGINGS_MAX).pairs;

        let mut folders = Vec::new();
        let mut is_creator = creators::is_entitled(access, &place.warehouse);
        for id in last.iter().filter_map(|(_, id)| u64::unpack(id).ok()) {
            // The creator's exemption ends if a staged folder may contain files of others.
            is_creator =
                is_creator && creators::occupied_folder(access.store, id, None, false).is_none();
            folders.push(OWNERS.get(access.store, &id)?.location().to_owned());
            folders.extend(owners::own_paths(access.store, id, &place.warehouse.location));
        }

        // A caller who will get all privileges as the table's creator needs no grant to write the
        // staged table. Any other caller needs privileges on all tables of the namespace.
        let folder = folders.first()?.clone();
        let keys = if is_creator && gives_keys(&place.warehouse) {
            Self::new(access, place, name, vec![folder], true)
        } else {
            Self::of_staged(access, place, name, folder)?
        };

        let spelling =
            owners::databases::spelling(access.store, &place.warehouse, &place.namespace);
        Some(Self { folders, spelling, ..keys })
    }

    /// Returns the keys for a table that does not exist yet. The privileges of the caller on all
    /// tables of the namespace count. No other table may have files in `folder`.
    pub fn of_staged(
        access: &Access<'_>,
        place: &Place,
        name: &str,
        folder: String,
    ) -> Option<Self> {
        let on = Securable::object(place.warehouse.id, place.namespace.id, Kind::Table, ALL);
        Self::on(access, on, place, name, vec![folder])
    }

    /// Returns the keys for these folders by the caller's privileges on `on`.
    fn on(
        access: &Access<'_>,
        on: Securable,
        place: &Place,
        name: &str,
        folders: Vec<String>,
    ) -> Option<Self> {
        use ObjectPrivilege::{Delete, Insert, Select, Update};
        if !gives_keys(&place.warehouse) || !access.may(Select, on) {
            return None;
        }

        let writes = [Insert, Update, Delete].into_iter().any(|wanted| access.may(wanted, on));
        Some(Self::new(access, place, name, folders, writes))
    }

    fn new(
        access: &Access<'_>,
        Place { warehouse, namespace }: &Place,
        name: &str,
        folders: Vec<String>,
        writes: bool,
    ) -> Self {
        let is_on_branch = branches::of(access.store, warehouse).is_some();
        let prefix = is_on_branch.then(|| branches::prefix(&warehouse.name));
        let route = format!(
            "v1/{}/namespaces/{}/tables/{}",
            percent_encode(prefix.as_ref().unwrap_or(&warehouse.name).as_bytes()),
            encode_levels(&namespace.levels),
            percent_encode(name.as_bytes())
        );

        Self {
            folders,
            writes,
            route,
            only_read: Vec::new(),
            uploads: Vec::new(),
            is_on_branch,
            spelling: Spelling::default(),
            ways: Ways::offered(warehouse),
            path_style: warehouse.properties.get(PATH_STYLE.0).cloned(),
        }
    }

    /// Returns read-only keys for a table at a point in time, where its record is `then`. Another
    /// table or catalog may have got one of its folders since. Only a reader of all tables gets
    /// keys for such a folder.
    pub fn for_moment(
        mut self,
        access: &Access<'_>,
        warehouse: u64,
        then: &Object,
    ) -> Option<Self> {
        self.writes = false;
        let all = Securable::object(warehouse, ALL, Kind::Table, ALL);
        if access.may(ObjectPrivilege::Select, all) {
            return Some(self);
        }
        if UNREGISTERED.contains(access.store, &then.id) {
            return None;
        }

        let owner = OWNERS.get(access.store, &then.id)?;
        let is_alone = |url: &str| {
            let others = owners::overlapping(access.store, Part::Locations, url, "");
            // `Live` means that the table still exists, and is not dropped.
            owner.holder == Holder::Live || others.iter().all(|id| *id == then.id)
        };
        self.folders
            .retain(|url| owner.folders.iter().any(|folder| folder.url == *url) && is_alone(url));

        // There are no keys if the table's location is among the folders that were just removed.
        (self.folder() == then.location).then_some(self)
    }

    /// Returns the keys for a client that can use these ways, if the catalog offers one of them.
    pub(crate) fn by(mut self, usable: Ways) -> Option<Self> {
        self.ways.keys &= usable.keys;
        self.ways.signatures &= usable.signatures;
        self.ways.any().then_some(self)
    }

    /// Returns the path at which the client gets signatures, unless it gets keys, which cost less.
    pub(crate) fn signer(&self) -> Option<String> {
        (!self.ways.keys).then(|| format!("{}/sign", self.route))
    }

    /// Returns the folders that the client may read and write.
    pub(crate) fn scope(&self) -> KeyScope {
        let renewal = format!("{}/credentials", self.route);
        let mut scope = KeyScope::new(&self.folders, self.writes, &renewal);
        scope.written.retain(|url| !self.only_read.contains(url));
        // A writer's keys for a branch stay valid after a merge, and could then delete files that
        // the lake needs. So these keys must be limited to their folders (`is_confined`), and
        // expire as early as the store allows (`is_brief`).
        scope.is_confined = self.is_on_branch && self.writes;
        scope.is_brief = scope.is_confined;
        scope
    }

    /// Returns the folders that a writer with temporary keys only reads.
    pub(crate) fn closed_to_writer(&self) -> &[String] {
        if self.writes && self.ways.keys { &self.only_read } else { &[] }
    }

    /// Returns whether the keys can read a file.
    pub(crate) fn opens(&self, file: &str) -> bool {
        self.folders.iter().any(|folder| is_in(file, folder))
    }

    /// Returns the folder of the table.
    pub fn folder(&self) -> &str {
        self.folders.first().map_or("", String::as_str)
    }

    /// Returns the keys for a table whose location has this spelling.
    pub(crate) fn spelled(self, spelling: Spelling) -> Self {
        Self { spelling, ..self }
    }

    /// Returns the beginning of the locations for which an engine uses the keys.
    pub(crate) fn prefix(&self) -> String {
        self.spelling.write(self.folder())
    }

    /// Returns the prefixes of the folders outside of the table's location. DuckDB uses the keys in
    /// such a folder only if the answer lists its prefix.
    pub(crate) fn further_prefixes(&self) -> impl Iterator<Item = String> {
        let further = self.folders.iter().skip(1).filter(|url| !is_in(url, self.folder()));
        further.take(PREFIXES_MAX).map(|url| {
            // One DuckDB session may have keys of both the lake and a branch for the same folder,
            // and uses the keys with the longer prefix. The branch's keys only read that folder. So
            // the branch's prefix loses its last character, and the lake's keys win.
            let yields = self.is_on_branch && has_random_end(url);
            self.spelling.write(&url[..url.len() - usize::from(yields)])
        })
    }

    /// Returns the part of an answer in whose place the client gets the keys.
    pub fn part(&self) -> BodyPart {
        let mut defaults = BTreeMap::new();
        if let Some(path_style) = &self.path_style {
            defaults.insert(PATH_STYLE.1.to_owned(), path_style.clone());
        }
        if !self.uploads.is_empty() {
            defaults.insert(Delegation::UPLOADS.to_owned(), self.uploads.join("\n"));
        }

        if defaults.is_empty() {
            return Delegation::Keys(self.scope()).part();
        }
        Delegation::KeysWithDefaults(self.scope(), defaults).part()
    }
}

/// Returns whether a table takes the caller's changes only by merge. Keys that write its files
/// would be a way around that.
fn is_protected(access: &Access<'_>, place: &Place, table: &Object) -> bool {
    // Administrators and workers of maintenance are exempt. For others, the nearest value of
    // `rule.merge-only` counts, unless that only warns.
    if access.maintains() {
        return false;
    }

    let switches = Switches::of(access.store, &place.warehouse, Some(place.namespace.clone()));
    let own = super::keys::DEFINITIONS.get(access.store, &table.id).unwrap_or_default();
    merge_only::to_direct(&switches, &own.properties).is_some_and(|objection| !objection.warns)
}
