//! The fields of the objects that the catalog stores without using them. Clients cannot load a
//! table in which one is missing, or has another type than in the specification.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::error::{Result, ensure};
use super::json::Object;

/// Checks the description of a file with statistics, and returns the id of its snapshot. Files with
/// partition statistics have no blobs.
pub(super) fn statistics(json: &str, has_blobs: bool) -> Result<i64> {
    let file = Object::parse(json)?;
    file.need::<String>("statistics-path")?;
    file.need::<i64>("file-size-in-bytes")?;
    if has_blobs {
        file.need::<i64>("file-footer-size-in-bytes")?;
        file.get::<String>("key-metadata")?;
        for blob in file.need::<Vec<&RawValue>>("blob-metadata")? {
            let blob = Object::parse(blob.get())?;
            blob.need::<String>("type")?;
            blob.need::<i64>("snapshot-id")?;
            blob.need::<i64>("sequence-number")?;
            blob.need::<Vec<i32>>("fields")?;
            blob.get::<BTreeMap<String, String>>("properties")?;
        }
    }
    file.need("snapshot-id")
}

/// Checks an encryption key, and returns its id.
pub(super) fn key(json: &str) -> Result<String> {
    let key = Object::parse(json)?;
    let text: String = key.need("encrypted-key-metadata")?;
    let digits = text.trim_end_matches('=');
    let padding = text.len() - digits.len();
    let is_base64 =
        digits.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(&byte))
            && matches!((digits.len() % 4, padding), (0 | 2 | 3, 0) | (2, 2) | (3, 1));
    ensure(is_base64, || "Cannot parse field encrypted-key-metadata: it is not Base64".to_owned())?;
    key.get::<String>("encrypted-by-id")?;
    key.get::<BTreeMap<String, String>>("properties")?;
    key.need("key-id")
}
