//! The policy that limits temporary keys to the folders of one table.

use std::fmt::Write;

use quorate_wire::{Failure, errors};
use serde_json::json;

use crate::documents::Location;

/// Maximum length of a policy in characters, at AWS and at MinIO.
const CHARS_MAX: usize = 2048;

/// The steps of an upload in parts. AWS counts them as `s3:PutObject`, and has no such actions.
const UPLOAD_STEPS: [&str; 3] =
    ["s3:CreateMultipartUpload", "s3:UploadPart", "s3:CompleteMultipartUpload"];

/// The rights that an engine needs.
#[derive(Clone, Copy, Default)]
pub struct Rights<'a> {
    /// The part of AWS, as ARNs name it. In China, for example, it is `aws-cn`.
    pub partition: &'a str,
    /// The folders, all in one bucket of S3. The first is the current one of the table.
    pub folders: &'a [Location],
    /// The folders among these in which it may write.
    pub written: &'a [Location],
    /// The patterns of further files that it may put, but not delete: see [`parse_uploads`].
    pub uploads: &'a [String],
    /// The ARN of the key with which the bucket encrypts files, if it uses KMS.
    pub kms_key: Option<&'a str>,
    /// True if the store is SeaweedFS, which needs other statements for uploads and listings.
    pub is_seaweedfs: bool,
}

/// The rights beside reading and writing files, from all to the fewest.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Also probes: some engines ask for the bucket's region, or if a folder's name is a file.
    Probes,
    /// Lists all folders.
    Lists,
    /// Lists only the current folder. Engines find files in the others through manifests.
    CurrentList,
}

impl Rights<'_> {
    /// Returns the policies that are short enough, at least one, the most convenient first.
    ///
    /// # Errors
    /// If no policy can name the folders. A repetition would fail too.
    pub fn policies(&self) -> Result<Vec<String>, Failure> {
        // In a policy, these characters stand for others.
        let mut named = self.folders.iter().chain(self.written);
        if let Some(wide) = named.find(|one| one.as_str().contains(['*', '?', '$'])) {
            let message = format!(
                "no temporary keys can be limited to {wide}, because of a *, ? or $ in it: move \
                 the table, or give the engine keys of its own"
            );
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }
        let extents = [Extent::Probes, Extent::Lists, Extent::CurrentList];
        let mut policies = extents.map(|extent| self.policy(extent)).to_vec();
        if !self.uploads.is_empty() {
            // Keys without the uploads can still read and append.
            let reduced = Self { uploads: &[], ..*self };
            policies.extend(extents.map(|extent| reduced.policy(extent)));
        }
        policies.dedup();
        let shortest = policies.last().map_or(0, String::len);
        if shortest > CHARS_MAX {
            let message = format!(
                "the policy of temporary keys for the {} locations of this table has {shortest} \
                 characters, at most {CHARS_MAX} are possible: copy the table to a location with a \
                 short name, or give the engine keys of its own",
                self.folders.len()
            );
            return Err(Failure::of(errors::TOO_LARGE, message));
        }
        policies.retain(|policy| policy.len() <= CHARS_MAX);
        Ok(policies)
    }

    fn policy(&self, extent: Extent) -> String {
        let (folders, written) = (outermost(self.folders), outermost(self.written));
        let arn = |url: &str| url.replacen("s3://", &format!("arn:{}:s3:::", self.partition), 1);
        let bucket = arn(folders.first().map_or("", |first| first.bucket()));
        let read: Vec<_> = folders.iter().copied().filter(|one| !written.contains(one)).collect();
        let files_in = |folders: &[&Location]| {
            Vec::from_iter(folders.iter().map(|one| arn(one.as_str()) + "/*"))
        };
        let steps = if self.is_seaweedfs { &UPLOAD_STEPS[..] } else { &[] };
        let all = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"];
        let mut statements = Vec::new();
        for (actions, files) in [
            ([&all[..], steps].concat(), files_in(&written)),
            (vec!["s3:GetObject"], files_in(&read)),
            ([&["s3:PutObject"], steps].concat(), self.uploads.iter().map(|it| arn(it)).collect()),
        ] {
            if !files.is_empty() {
                statements.push(json!({ "Effect": "Allow", "Action": actions, "Resource": files }));
            }
        }
        let listed = if extent == Extent::CurrentList { 1 } else { folders.len() };
        // Without the slash, a listing would show the files of `orders2` to a reader of `orders`.
        let prefix = |one: &&Location| format!("{}/*", one.path())[1..].to_owned();
        let prefixes: Vec<_> = folders.iter().take(listed).map(prefix).collect();
        statements.push(json!({
            "Effect": "Allow",
            "Action": "s3:ListBucket",
            "Resource": bucket,
            "Condition": { "StringLike": { "s3:prefix": prefixes } },
        }));
        if self.is_seaweedfs {
            // SeaweedFS takes the listed prefix below a folder for the resource.
            let below = files_in(&folders[..listed.min(folders.len())]);
            statements
                .push(json!({ "Effect": "Allow", "Action": "s3:ListBucket", "Resource": below }));
        }
        if extent == Extent::Probes {
            let names = folders.iter().map(|one| arn(one.as_str()));
            let places: Vec<_> = names.chain([bucket]).collect();
            let probes = ["s3:GetObject", "s3:GetBucketLocation"];
            statements.push(json!({ "Effect": "Allow", "Action": probes, "Resource": places }));
        }
        if let Some(key) = self.kms_key {
            let uses = ["kms:Decrypt", "kms:GenerateDataKey"];
            let uses = if written.is_empty() { &uses[..1] } else { &uses[..] };
            statements.push(json!({ "Effect": "Allow", "Action": uses, "Resource": key }));
        }
        ascii(&json!({ "Version": "2012-10-17", "Statement": statements }).to_string())
    }
}

/// Returns the patterns in a module's setting [`UPLOADS`](quorate_wire::Delegation::UPLOADS).
///
/// # Errors
/// If a pattern reaches beyond `folders`, which are all that the frontend has checked.
pub fn parse_uploads(setting: &str, folders: &[Location]) -> Result<Vec<String>, Failure> {
    let is_inside = |pattern: &str| {
        pattern.split_once("/*").is_some_and(|(folder, ending)| {
            let is_plain = ending.chars().all(|c| c.is_ascii_alphanumeric() || "-._?".contains(c));
            is_plain && folders.iter().any(|one| one.as_str() == folder)
        })
    };
    if !setting.lines().all(is_inside) {
        let message =
            "the module allows uploads outside of the folders of the keys; mend the module";
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }
    Ok(setting.lines().map(str::to_owned).collect())
}

/// Returns the folders that lie in no other one, each once. The first has the current one.
pub fn outermost(folders: &[Location]) -> Vec<&Location> {
    let mut found = Vec::new();
    for folder in folders {
        let around = folders.iter().filter(|other| folder.is_in(other));
        let outer = around.min_by_key(|other| other.as_str().len()).unwrap_or(folder);
        if !found.contains(&outer) {
            found.push(outer);
        }
    }
    found
}

/// Escapes the characters of a JSON text that are not ASCII. AWS accepts none above U+00FF.
fn ascii(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => escaped.push(char::from(byte)),
            // Writing to a string cannot fail.
            _ => _ = write!(escaped, "\\u{unit:04x}"),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use serde_json::Value;

    use super::*;

    const KEY: &str = "arn:aws-cn:kms:cn-north-1:1:key/k";

    fn policies(folders: &[impl AsRef<str>], writes: bool) -> Result<Vec<String>, Failure> {
        let folders: Vec<_> =
            folders.iter().map(|folder| Location::parse(folder.as_ref()).unwrap()).collect();
        let written = if writes { &folders[..] } else { &[] };
        Rights {
            partition: "aws-cn",
            folders: &folders,
            written,
            kms_key: Some(KEY),
            ..Rights::default()
        }
        .policies()
    }

    #[test]
    fn a_folder_around_a_written_one_is_only_read() {
        let folders = ["s3://b/all/dev", "s3://b/t", "s3://b/all"];
        let folders = &folders.map(|url| Location::parse(url).unwrap());
        let rights =
            Rights { partition: "aws", folders, written: &folders[..1], ..Rights::default() };
        let policy = rights.policies().unwrap().remove(0);
        assert_eq!(policy.matches("s3:DeleteObject").count(), 1);
        let policy: Value = serde_json::from_str(&policy).unwrap();
        let [write, read] = [0, 1].map(|at| &policy["Statement"][at]);
        assert_eq!(write["Resource"], json!(["arn:aws:s3:::b/all/dev/*"]));
        assert_eq!(read["Resource"], json!(["arn:aws:s3:::b/all/*", "arn:aws:s3:::b/t/*"]));
        assert_eq!(read["Action"], json!(["s3:GetObject"]));
    }

    #[test]
    fn a_folder_that_a_policy_would_read_as_a_pattern_gets_no_keys() {
        for folder in ["s3://b/lake/*", "s3://b/lake/${aws:username}"] {
            assert!(errors::INVALID_ARGUMENT.is(&policies(&[folder], true).unwrap_err()));
        }
    }

    #[test]
    fn keys_open_the_folder_of_the_table_and_write_only_if_wanted() {
        let of = |writes| policies(&["s3://b/lake/t"], writes).unwrap().remove(0);
        let (read, write) = (of(false), of(true));
        let files = r#""arn:aws-cn:s3:::b/lake/t/*""#;
        for text in [files, r#""arn:aws-cn:s3:::b""#, r#"["lake/t/*"]"#, KEY, "kms:Decrypt"] {
            assert!(read.contains(text) && write.contains(text), "{text}: {read}");
        }
        for action in ["s3:PutObject", "kms:GenerateDataKey"] {
            assert!(write.contains(action) && !read.contains(action), "{action}");
        }
    }

    #[test]
    fn a_policy_is_ascii_and_names_the_same_folders() {
        let folders = ["s3://b/订单 \"😀\"/t", "s3://b/订单 \"😀\""];
        let policy = policies(&folders, false).unwrap().remove(0);
        assert!(policy.is_ascii(), "{policy}");
        let policy: Value = serde_json::from_str(&policy).unwrap();
        assert_eq!(policy["Statement"][0]["Resource"], json!(["arn:aws-cn:s3:::b/订单 \"😀\"/*"]));
    }

    #[test]
    fn a_long_policy_gives_up_probes_and_lists_before_it_is_refused() {
        let folders = |chars: usize| -> Vec<_> {
            (0..9).map(|number| format!("s3://bucket/{}{number}", "x".repeat(chars))).collect()
        };
        let shortened = policies(&folders(110), true).unwrap();
        assert_eq!(shortened.len(), 1);
        assert!(shortened[0].len() <= CHARS_MAX);
        assert_eq!(shortened[0].matches("/*").count(), 10, "nine for files, one for the list");
        assert!(errors::TOO_LARGE.is(&policies(&folders(200), true).unwrap_err()));
    }
}
