//! The files of branches.
//!
//! A branch has one *incarnation* from its creation to its first merge, and a new one after each
//! merge. Each incarnation writes into folders of its own:
//!
//! ```text
//! quorate.branches/tables/<table>/<incarnation>/..   a table that the branch has from the lake
//! quorate.branches/new/<incarnation>/..              the tables that the branch has created
//! ```
//!
//! The path and the time of a file decide whether a branch needs the file. No table of a branch is
//! read, so a damaged one puts nothing in doubt.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;

use crate::store::PRECISION_US;
use crate::{Listed, Place};

/// The part of a path that follows the warehouse.
const ROOT: &str = "/quorate.branches/";
/// The role of that folder in `quorate.warehouse_folders`. The row calls the folder a staged table,
/// so programs that know no branches delete nothing there.
pub const ROLE: &str = "BRANCHES";
/// The number of characters by which an incarnation tells the name of its branch.
const DIGEST_CHARS: usize = 8;

/// Returns the folder for all branches of a warehouse.
pub fn root(warehouse: &Place) -> anyhow::Result<Place> {
    Place::parse(&format!("{warehouse}{ROOT}"))
}

/// Returns the warehouse of a [`root`], or of a folder in it.
pub fn warehouse(folder: &Place) -> anyhow::Result<Place> {
    let url = format!("{folder}/");
    Place::parse(url.split_once(ROOT).context("the location of branches")?.0)
}

/// The incarnation in whose folder a place lies.
#[derive(Clone, Copy)]
pub struct Incarnation<'a> {
    /// The URL of the warehouse.
    pub warehouse: &'a str,
    /// The URL of the folder.
    pub folder: &'a str,
    /// The last segment of the folder: the digest, the number and a random part.
    name: &'a str,
    /// The digest of the name of the branch.
    branch: &'a str,
    /// Later incarnations have higher numbers.
    number: u64,
}

impl<'a> Incarnation<'a> {
    pub fn of(place: &'a Place) -> Option<Self> {
        let url = place.as_str();
        let (warehouse, path) = url.split_once(ROOT)?;
        let rest = match path.split_once('/')? {
            ("new", rest) => rest,
            ("tables", rest) => rest.split_once('/')?.1,
            _ => return None,
        };
        let name = rest.split('/').next()?;
        let (branch, number) = parts(name)?;
        let folder = &url[..url.len() - rest.len() + name.len()];
        Some(Self { warehouse, folder, name, branch, number })
    }
}

/// Returns the digest and the number in the name of an incarnation.
fn parts(name: &str) -> Option<(&str, u64)> {
    let (branch, rest) = name.split_once('-').filter(|(it, _)| it.len() == DIGEST_CHARS)?;
    Some((branch, rest.split_once('-')?.0.parse().ok()?))
}

/// Returns the folder of the table that has written a file on a branch, as far as the path tells.
pub fn table_folder(file: &Place) -> Option<Place> {
    let (url, start) = (file.as_str(), Incarnation::of(file)?.folder.len());
    let end = ["/data/", "/metadata/"].iter().filter_map(|name| url[start..].rfind(name)).max();
    end.map_or_else(|| file.parent(), |end| Place::parse(&url[..start + end]).ok())
}

/// The incarnations that the catalog of one warehouse lists. Times are in microseconds since 1970.
#[derive(Debug, Clone, Default)]
pub struct Incarnations {
    /// The incarnations that are open or in a backup, by digest and number. A write may span a
    /// merge, so each incarnation has a time from which it also keeps the files of the earlier
    /// incarnations of its branch.
    kept: BTreeMap<String, BTreeMap<u64, i64>>,
    /// The other incarnations by number, each with its name and the time of its end.
    ended: BTreeMap<u64, (String, i64)>,
    /// The folders of erased tables. The incarnations before an erasure, which has a number like
    /// theirs, keep nothing there.
    erased: BTreeMap<Place, BTreeSet<u64>>,
    /// The folders of erased tables that no longer exist. No incarnation keeps anything there.
    purged: BTreeSet<Place>,
    /// The number at which the list is cut, and a time as in `kept`. All further incarnations are
    /// kept.
    cut: Option<(u64, i64)>,
}

impl Incarnations {
    /// Keeps the files of an incarnation, and those that earlier incarnations got from a time on.
    pub fn keep(&mut self, name: &str, time_us: i64) -> anyhow::Result<()> {
        let (branch, number) = parts(name).context("the incarnation of a branch")?;
        // A look may get the list twice, from two positions of the log.
        let known = self.kept.entry(branch.to_owned()).or_default().entry(number);
        known.and_modify(|from_us| *from_us = time_us.min(*from_us)).or_insert(time_us);
        Ok(())
    }

    /// Notes that the files of an incarnation have become garbage at a time.
    pub fn end(&mut self, name: String, time_us: i64) -> anyhow::Result<()> {
        let (_, number) = parts(&name).context("the incarnation of a branch")?;
        self.ended.insert(number, (name, time_us));
        Ok(())
    }

    /// Notes that the table with this folder of forks was erased, or purged after a drop.
    pub fn erase(&mut self, folder: Place, number: u64, is_dropped: bool) {
        self.purged.extend(is_dropped.then(|| folder.clone()));
        self.erased.entry(folder).or_default().insert(number);
    }

    /// Notes that the incarnations from a number on are not listed.
    pub fn cut_at(&mut self, number: u64, time_us: i64) {
        self.cut = Some((number, time_us));
    }

    fn erasures<'a>(&'a self, file: &'a Place) -> impl Iterator<Item = u64> + 'a {
        file.ancestors().filter_map(|folder| self.erased.get(folder)).flatten().copied()
    }

    fn end_us(&self, incarnation: Incarnation<'_>) -> Option<i64> {
        self.ended
            .get(&incarnation.number)
            .filter(|(name, _)| name == incarnation.name)
            .map(|(_, us)| *us)
    }

    /// Returns whether the catalog knows an incarnation. It forgets one whose garbage is gone.
    pub fn knows(&self, incarnation: Incarnation<'_>) -> bool {
        self.end_us(incarnation).is_some()
            || self
                .kept
                .get(incarnation.branch)
                .is_some_and(|all| all.contains_key(&incarnation.number))
            || self.cut.is_some_and(|(number, _)| number <= incarnation.number)
    }

    /// Returns whether a branch may need a file of an incarnation. Queries may still read an
    /// incarnation that ended at `before_us` or later.
    pub fn keeps(&self, incarnation: Incarnation<'_>, file: &Listed, before_us: i64) -> bool {
        if file.place.ancestors().any(|folder| self.purged.contains(folder)) {
            return false;
        }
        let first = self.erasures(&file.place).fold(incarnation.number, u64::max);
        let keeps = |number: u64, from_us: i64| {
            number <= incarnation.number || from_us <= file.created_us.saturating_add(PRECISION_US)
        };
        let mut kept =
            self.kept.get(incarnation.branch).into_iter().flat_map(|all| all.range(first..));
        kept.any(|(number, from_us)| keeps(*number, *from_us))
            || self.cut.is_some_and(|(number, from_us)| keeps(number, from_us))
            || first == incarnation.number && self.end_us(incarnation) >= Some(before_us)
    }

    /// Returns the numbers of the erasures, and of the incarnations that ended before a time.
    pub fn due(&self, before_us: i64) -> BTreeSet<u64> {
        let ended = self.ended.iter().filter(|(_, (_, end_us))| *end_us < before_us);
        ended.map(|(number, _)| number).chain(self.erased.values().flatten()).copied().collect()
    }

    /// Returns the time at which the last incarnation ended.
    pub fn last_end_us(&self) -> Option<i64> {
        self.ended.values().map(|(_, end_us)| *end_us).max()
    }

    /// Returns the numbers of the ended incarnation and of the erasures that make a file garbage.
    pub fn causes(&self, file: &Place) -> Vec<u64> {
        let Some(incarnation) = Incarnation::of(file) else { return Vec::new() };
        let erasures = self.erasures(file).filter(|number| incarnation.number < *number);
        erasures.chain(self.end_us(incarnation).map(|_| incarnation.number)).collect()
    }
}
