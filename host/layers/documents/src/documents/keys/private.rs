//! Finds the secrets among the variables of object stores, and in the files that they name.

use std::path::Path;

use serde_json::Value;

use crate::config::encoding;
use crate::config::secrets::{Secrets, is_login, is_misplaced, is_path};
use crate::documents::buckets::{CA_BUNDLES, Variables};

/// The ends of the names of variables that take the path of a secret.
const PATHS: [&str; 4] = ["_FILE", "_PATH", "_SERVICE_ACCOUNT", "_CREDENTIALS"];
/// The ends of names that sound like those of secrets, and are none.
const PUBLIC: [&str; 7] = ["_ID", "_URI", "_URL", "_TYPE", "_SIGNATURE", "_ENABLED", "_PAYLOAD"];
/// The secrets in a key file of Google.
const MEMBERS: [&str; 3] = ["private_key", "client_secret", "refresh_token"];
/// Length in bytes from which any value that the library refuses may be a secret.
const VALUE_BYTES_MIN: usize = 8;

impl Variables {
    /// Returns the secrets, each with the name of its variable in its place. Blocks.
    pub fn secrets(&self) -> Secrets {
        let mut secrets = Secrets::default();
        for (name, value) in &self.0 {
            let mut add = |secret: &str| secrets.add_as(secret, &format!("<{name}>"));
            let ends_with = |ends: &[&str]| ends.iter().any(|end| name.ends_with(end));
            let takes_path = ends_with(&PATHS) || ends_with(&CA_BUNDLES);
            let takes_secret = is_login(name) && !ends_with(&PUBLIC) || name.ends_with("_STRING");
            if takes_path && is_path(value) {
                let is_file = ends_with(&PATHS) && Path::new(value).is_file();
                let bytes = is_file.then(|| encoding::read_bytes(Path::new(value)).ok()).flatten();
                bytes.iter().flat_map(|bytes| parts(bytes)).for_each(|part| add(&part));
            } else if takes_path || takes_secret || is_misplaced(value) {
                parts(value.as_bytes()).iter().for_each(|part| add(part));
            }
        }
        secrets
    }

    /// Returns the secrets and all other long values, for an error about the settings themselves.
    pub fn secrets_and_values(&self) -> Secrets {
        let mut secrets = self.secrets();
        for (name, value) in self.0.iter().filter(|(_, value)| value.len() >= VALUE_BYTES_MIN) {
            secrets.add_as(value, &format!("<{name}>"));
        }
        secrets
    }
}

/// Returns a secret, and those of its parts that can be quoted alone.
fn parts(secret: &[u8]) -> Vec<String> {
    let secret = &*encoding::decode_lossy(secret);
    let key = serde_json::from_str::<Value>(secret).unwrap_or_default();
    let members = MEMBERS.iter().filter_map(|name| key[name].as_str());
    let pairs = secret.split([';', '&']).filter_map(|part| part.split_once('='));
    let values = pairs.filter(|(name, _)| is_login(name)).map(|(_, value)| value);
    members.chain(values).chain([secret]).map(str::to_owned).collect()
}
