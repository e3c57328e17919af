//! Keeps the folder of scheduled backups out of claimed folders, and away from engines.
//!
//! A backup has the hashes of all passwords. The schedule checks the other order of events: it
//! saves nothing in a claimed folder.

use std::path::Path;
use std::sync::Arc;

use quorate_wire::{Failure, errors};

use super::own_places::real;
use super::{Documents, Location, Scheme};

/// Returns the present `backup_location`.
pub(super) type FindBackups = Arc<dyn Fn() -> Option<String> + Send + Sync>;

impl Documents {
    /// Names the folder of the backups, which may change at any time.
    pub fn with_backups(
        mut self,
        find: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> Self {
        self.backups = Some(Arc::new(find));
        self
    }

    /// Fails if a folder is that of the backups, or contains it.
    pub async fn refuse_backups(&self, url: &str) -> Result<(), Failure> {
        let backups = self.backups.as_ref().and_then(|find| Location::parse(&find()?).ok());
        let Some(backups) = backups else { return Ok(()) };
        let folder = Location::parse(url)?;
        let is_inside = match (folder.scheme(), backups.scheme()) {
            _ if folder.may_contain(&backups) => true,
            (Scheme::File, Scheme::File) => {
                let path = |place: &Location| real(&Path::new("/").join(place.path()));
                let is_linked = move || path(&backups).starts_with(path(&folder));
                tokio::task::spawn_blocking(is_linked).await.unwrap_or(true)
            }
            _ => false,
        };
        if !is_inside {
            return Ok(());
        }
        let message = format!(
            "cannot use {url}: it contains the backup_location of the cluster; choose another \
             location, or move the backups"
        );
        Err(Failure::of(errors::INVALID_ARGUMENT, message))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_folder_contains_the_backups_in_each_spelling_of_its_store() {
        for (folder, backups, wanted) in [
            ("s3a://b", "s3://b/saved/", true),
            ("s3://b/saved", "s3://b/saved", true),
            ("az://c/x", "abfss://c@a.dfs.core.windows.net/x/saved", true),
            ("abfss://c@b.dfs.core.windows.net", "abfss://c@a.dfs.core.windows.net/x", false),
            ("s3://b/lake", "s3://id:key@b:9000/lake/saved", true),
            ("s3://b/save", "s3://b/saved", false),
            ("s3://b/lake", "s3://b", false),
            ("gs://b", "s3://b", false),
        ] {
            let [folder, backups] = [folder, backups].map(|url| Location::parse(url).unwrap());
            assert_eq!(folder.may_contain(&backups), wanted, "{folder} and {backups}");
        }
    }
}
