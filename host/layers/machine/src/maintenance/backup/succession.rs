//! Decides whether the newest backup of a folder has all that the backups before it have.
//!
//! It does not if its generation began from an older backup: in a drill, by mistake, or on purpose.
//! Only the operator knows which, until the generation has lived for [`ESTABLISHED_SECONDS`].

use super::{ArchiveManifest, Name, Place, TransferError, Transfers};

/// The age from which a generation counts as the real one, wherever it began.
const ESTABLISHED_SECONDS: i64 = 24 * 60 * 60;

/// The beginning of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Origin {
    /// The last LSN that it has kept of the generation before.
    pub kept: u64,
    /// The time, in seconds since 1970.
    pub time: i64,
}

impl Transfers {
    /// Checks that a restore may choose `newest` among the backups of `folder` without asking.
    /// `manifest` is that of `newest`.
    ///
    /// # Errors
    /// If the folder cannot be listed, or another backup in it has changes that `newest` lacks.
    pub fn check_succession(
        &self,
        folder: &Place,
        newest: &Place,
        manifest: &ArchiveManifest,
    ) -> Result<(), TransferError> {
        let files = self.list(folder)?;
        let named = newest.to_string().rsplit('/').next().and_then(Name::parse);
        let generation = manifest.snapshot.cluster.unwrap_or_default().1.0;
        let is_own = |name: &Name| match named {
            Some(named) => name.series == named.series,
            None => name.series.generation == generation,
        };
        let names = files.iter().filter_map(|file| Name::parse(&file.name));
        let (own, others): (Vec<Name>, Vec<Name>) = names.partition(is_own);
        let time = manifest.taken_us().unwrap_or_default() / 1_000_000;
        // Earlier releases stored no origin. It lies at least two entries before all that is known.
        let origin = manifest.origin().unwrap_or_else(|| {
            let firsts = own.iter().map(|name| (name.lsn, name.time));
            let (lsn, time) = firsts.min().unwrap_or((manifest.last.index, time));
            Origin { kept: lsn.min(manifest.snapshot.last.index).saturating_sub(2), time }
        });
        let Some(rival) = rival(&others, generation, origin, time) else { return Ok(()) };
        Err(TransferError::Unsuitable(format!(
            "the newest backup is of epoch {generation}, which did not begin from the last backup \
             before it, and so lacks changes. Name one file: {newest}, or {}",
            folder.join(&rival.to_string())?
        )))
    }
}

/// Returns the last backup of the series before a generation, unless the generation continues it,
/// or is established at `time`.
fn rival(others: &[Name], generation: u64, origin: Origin, time: i64) -> Option<Name> {
    let before = others.iter().max_by_key(|name| (name.time, name.series))?.series;
    let last = others.iter().filter(|name| name.series == before).max_by_key(|name| name.lsn)?;
    let continues = before.generation.saturating_add(1) == generation && origin.kept >= last.lsn;
    let is_established = time.saturating_sub(origin.time) >= ESTABLISHED_SECONDS;
    (!continues && !is_established).then_some(*last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::maintenance::backup::Series;

    #[test]
    fn a_generation_that_began_before_the_last_backup_has_a_rival_for_its_first_day() {
        let series = Series { cluster: 7, generation: 1, tag: 1 };
        let others = [(100, 10), (200, 20)].map(|(time, lsn)| Name { series, time, lsn });
        let began = 9 * ESTABLISHED_SECONDS;
        let of = |generation, kept, age: i64| {
            rival(&others, generation, Origin { kept, time: began }, began + age)
        };
        assert_eq!([of(2, 20, 0), of(2, 25, 0), of(2, 19, ESTABLISHED_SECONDS)], [None; 3]);
        let doubtful = [of(2, 19, ESTABLISHED_SECONDS - 1), of(1, 20, 0), of(3, 20, 0)];
        assert_eq!(doubtful, [Some(others[1]); 3]);
    }
}
