//! Prepares the commit that creates a table, which ends a *staged* creation.
//!
//! For `CREATE TABLE AS`, an engine first stages the table (`create.rs`) and writes data into its
//! location. It then sends a commit with the requirement `assert-create`, whose updates describe
//! the whole table. `commit.rs` passes such a commit to [`Scope::end_staging`].

use quorate_guest::clock;
use quorate_guest::documents::delete_after_command;

use super::appends::{Company, Halt};
use super::create::{LOGGED_BYTES_MAX, created, staged_document};
use super::evidence::Cause;
use super::metadata::Metadata;
use super::rows::RowChange;
use super::rows::manifest_reader::ManifestReader;
use super::{Place, Prepared, Scope};
use crate::format::metadata::{Commit, Effects, Origin};
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::state::appends::{Appended, Tally, name_of};
use crate::state::branches;
use crate::state::client_settings;
use crate::state::given::given;
use crate::state::keys;
use crate::state::model::Kind;
use crate::state::outcome::LIFETIME_US;

impl Scope<'_> {
    /// Creates a table from the updates of a commit.
    pub(super) fn end_staging(
        &self,
        place: &Place,
        name: &str,
        commit: &Commit<'_>,
        random: &mut Random,
        company: &Company<'_>,
    ) -> Result<Prepared, Refusal> {
        // If the table exists, this may be a retry of the commit that has created it. A retry must
        // succeed, or the client would delete the table's files.
        let existing = keys::object(self.store, place.namespace.id, name);
        if let Some(object) = existing.filter(|object| object.kind == Kind::Table) {
            // The answer to a retry shows the table's metadata, but the creator may lack SELECT. So
            // the privilege is not checked if the same user repeats the same request while the
            // table is young: within the time for which the catalog keeps answers to repeated
            // requests.
            let is_young = clock::age_us(self.store, self.context.time_us)
                < object.created.time_us + LIFETIME_US;
            // A retry is among the table's last requests, or assigns the UUID that the table has.
            let is_recent = self.is_recent(&object, commit);
            let is_retry = is_recent || commit.assigns(&object.uuid);
            if !is_retry {
                let full = place.full_name(name);
                let message = format!("Requirement failed: table already exists: {full}");
                return Err(Refusal::new(Reason::Exists, message));
            }
            if !(is_recent && is_young) {
                self.check_load(&object)?;
            }
            return Ok(Prepared::Repeated(Box::new(object)));
        }

        self.check_free(place, name)?;
        let location = self.new_location(place, None, name, random)?;
        // The catalog's `table-default.*` and `table-override.*` properties.
        let given = given(&place.warehouse);
        let mut table = commit.create(&location, &random.uuid(), self.now_ms(), given)?;
        // Refuse properties that would steer other clients, such as `s3.endpoint`.
        client_settings::check(&place.warehouse, None, &table.properties)?;

        // On a branch, replace the locations that point into the main catalog. That is impossible
        // if the commit has a snapshot, because the client has written the files already.
        if !commit.adds_snapshots() {
            let mut wanted = Some(std::mem::take(&mut table.location));
            self.keep_to_branch(&place.warehouse, &mut wanted, &mut table.properties);
            table.location = wanted.unwrap_or_else(|| location.clone());
        }

        self.check_lists(None, &table, commit)?;
        let findings = match self.check_rows(&RowChange::creating(place, &table, company.tables)) {
            Ok(findings) => findings,
            Err(halt) => return halt.into_step(),
        };

        // `last` stores the counts of the table's newest manifest list.
        let appended = match self.first_list(&RowChange::creating(place, &table, company.tables)) {
            Ok(last) => last.map(|last| Appended { last: Some(last), ..Appended::default() }),
            Err(halt) => return halt.into_step(),
        };

        let origin = if table.location == location { Origin::Assigned } else { Origin::Chosen };
        let is_long = table.to_json()?.len() > LOGGED_BYTES_MAX;
        // `next` is the first metadata file, with the *swap* that points the catalog at it.
        let mut next = created(
            self,
            place,
            name.to_owned(),
            &Metadata::Table(table),
            Cause::Commit(commit),
            random,
        )?;
        findings.attach(&mut next.swap.summary);

        // The staging has put long metadata into a file of its own, which is garbage now.
        if is_long {
            delete_after_command(self.store, &staged_document(&next.swap));
        }
        let request = Some(commit.fingerprint(self.context.caller.id));
        Ok(next.commit(Effects { origin, request, appended, ..Effects::default() }, Vec::new()))
    }

    /// Counts the list of a table that `CREATE TABLE AS` makes on a branch. The merge then knows
    /// that the table had real files, and refuses the table if they are gone.
    fn first_list(&self, change: &RowChange<'_>) -> Result<Option<Tally>, Halt> {
        // The tables of a transaction would each take a round of reads.
        if change.tables > 1 || branches::of(self.store, change.warehouse).is_none() {
            return Ok(None);
        }
        let list = change.new.current_snapshot_id.and_then(|id| change.new.list_of(id));
        let Some(list) = list else { return Ok(None) };

        let manifest_reader = &mut ManifestReader::new(self, change);
        manifest_reader.fetch([(&list, None)])?;
        let (mut rows, mut manifests) = (Some(0_u64), 0);
        let read = manifest_reader.list(&list, |entry| {
            manifests += 1;
            if entry.is_data() {
                rows = rows.and_then(|rows| rows.checked_add(entry.live_rows()?));
            }
            false
        });
        Ok(read.ok().and(rows).map(|rows| Tally { list: name_of(&list), rows, manifests }))
    }
}
