//! Completes a section for engines by the address that the frontend's own file has for its store.
//!
//! Only a section `[store URL]` gives an address. The default store's endpoint may be one that only
//! frontends reach, while engines take theirs from the catalog or from their own settings.

use std::sync::Arc;

use quorate_wire::Failure;

use super::file::{ENDPOINT, parse};
use super::temporary::{REGION, ROLE, SERVICE};
use super::{EngineKeys, KEY, Section, unavailable};
use crate::documents::choice::Store;
use crate::documents::keys::read_file;
use crate::documents::keys::s3::{self, PATH_STYLE, VIRTUAL_HOSTED};
use crate::documents::{Location, Scheme};

/// The store of some folders.
pub(super) struct Chosen {
    pub store: Arc<Store>,
    /// The reason why the frontend's file is unusable. Then only the store's address counts.
    pub fault: Option<Failure>,
}

impl EngineKeys {
    /// Returns a warning for each section whose keys are for a store outside AWS, and reach engines
    /// without its endpoint. Says nothing about unusable files. Blocks.
    pub fn doubts(&self) -> Vec<String> {
        let read = self.file.as_deref().and_then(|file| read_file(KEY, file, parse).ok());
        let Some((sections, _)) = read else { return Vec::new() };
        let Some(choice) = self.stores.read_choice() else { return Vec::new() };
        let is_open = |section: &&Section| {
            let store = choice.of(&section.folder);
            let vends = !section.signs && section.folder.scheme() == Scheme::S3;
            let has_endpoint = section.at(store).settings.contains_key(ENDPOINT);
            vends && !has_endpoint && !store.variables.is_at_aws()
        };
        let warning = |section: &Section| {
            let access = if section.writes { "write" } else { "read" };
            format!(
                "{KEY}: [{access} {}] has no {ENDPOINT}, so the catalog's aws.s3.endpoint can \
                 decide where engines use its keys; add the address at which they reach the store",
                section.folder
            )
        };
        sections.iter().filter(is_open).map(warning).collect()
    }

    /// Returns the store of folders that a section opens. Refuses a section that reaches over two
    /// stores, since the location of a table would then decide where the section's keys go.
    pub(super) async fn store(
        &self,
        section: &Section,
        folders: &[Location],
    ) -> Result<Chosen, Failure> {
        let place = folders.first().unwrap_or(&section.folder);
        let present = self.stores.choice(Some(place)).await;
        let present = present.map_err(|error| unavailable(error.reason));
        let fault = present.as_ref().err().cloned();
        let choice = match present {
            Ok(choice) => choice,
            Err(fault) => self.stores.last_choice(place).await.ok_or(fault)?,
        };
        if choice.is_divided(&section.folder) {
            return Err(unavailable(format!(
                "the section of {} in engine_keys_file reaches over several stores: write one \
                 section for each, with URLs as narrow as those in storage_keys_file",
                section.folder
            )));
        }
        Ok(Chosen { store: Arc::clone(choice.of(place)), fault })
    }
}

impl Section {
    /// Returns the section with those parts of the store's address that it does not have itself.
    pub(super) fn at(&self, store: &Store) -> Self {
        let mut section = self.clone();
        if store.folder.is_none() || self.folder.scheme() != Scheme::S3 {
            return section;
        }
        let own = &store.variables;
        let region = self.settings.get("s3.region").map(String::as_str);
        let region = region.or(own.region()).unwrap_or("us-east-1");
        // Keys without an endpoint would go to that of the catalog's properties. But the signer
        // knows the hosts of AWS itself.
        let of_aws = (!self.signs).then(|| s3::of_bucket(self.folder.bucket(), region));
        let service =
            own.get(&["AWS_ENDPOINT_URL_STS"]).filter(|_| self.settings.contains_key(ROLE));
        for (name, value) in [
            (REGION, Some(region.to_owned())),
            (ENDPOINT, store.endpoint().or(of_aws)),
            (PATH_STYLE, own.s3_endpoint().map(|_| (!own.is_on(VIRTUAL_HOSTED)).to_string())),
            (SERVICE, service.map(str::to_owned)),
        ] {
            if let Some(value) = value {
                section.settings.entry(name.to_owned()).or_insert(value);
            }
        }
        section
    }
}
