//! Keys and endpoints of object stores, as this frontend is given them.
//!
//! They are never in the log, in the state, or in the program's log.

pub(super) mod azure;
mod file;
pub(super) mod google;
mod private;
pub(super) mod s3;
pub(super) mod sections;
pub(super) mod titles;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use self::sections::{Content, Section};
use super::Scheme;
use super::buckets::{CA_BUNDLES, METADATA_DISABLED, Variables};
use crate::config::encoding;
use crate::config::reader::{self, Doubt, Value};
use crate::config::secrets::shown_path;
use crate::outside::Options;

/// The beginnings of the names that concern object stores.
const PREFIXES: [&str; 3] = ["AWS_", "GOOGLE_", "AZURE_"];

/// The variable that makes S3 encrypt new files.
const ENCRYPTION: &str = "AWS_SERVER_SIDE_ENCRYPTION";

/// The content of a file, and warnings about it.
pub(super) type Parsed<T> = (T, Vec<String>);

#[derive(Clone)]
pub(super) struct Keys {
    environment: Vec<(String, String)>,
    file: Option<PathBuf>,
    /// True if no metadata service may be asked for keys, whatever the variables say.
    pub forbids_metadata: bool,
}

impl Keys {
    pub fn new(environment: impl Iterator<Item = (String, String)>, file: Option<PathBuf>) -> Self {
        let is_ours = |(name, _): &(String, String)| PREFIXES.iter().any(|p| name.starts_with(p));
        // A secret of Kubernetes often ends with the line end of its file.
        let trimmed =
            |(name, value): (_, String)| (name, value.trim_end_matches(['\r', '\n']).to_owned());
        Self {
            environment: environment.filter(is_ours).map(trimmed).collect(),
            file,
            forbids_metadata: false,
        }
    }

    /// Returns the content of the file, with the environment before its default variables.
    pub async fn read(&self) -> Result<Content, String> {
        let keys = self.clone();
        let read = match self.file {
            Some(_) => off_thread(move || keys.load()).await,
            None => keys.load(),
        };
        read.map(|(settings, _)| settings)
    }

    /// Returns whether the file can be read and has a section, even if it cannot be used.
    pub async fn has_sections(&self) -> bool {
        let Some(file) = self.file.clone() else { return false };
        let text =
            off_thread(move || read_for_titles(&file).map_err(|error| error.to_string())).await;
        text.is_ok_and(|text| sections::has_any(&text))
    }

    /// Returns the lines of the file that may be titles, or `None` if the file does not exist.
    pub async fn titles(&self) -> Option<Vec<String>> {
        let file = self.file.clone()?;
        match off_thread(move || Ok(read_for_titles(&file))).await.ok()? {
            Ok(text) => Some(titles::candidates(&text).map(str::to_owned).collect()),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(_) => Some(Vec::new()),
        }
    }

    /// Returns whether a file has keys, beside the environment.
    pub fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// Reads the file, and returns warnings about it and about the environment. Blocks.
    pub fn check(&self) -> Result<Vec<String>, String> {
        let (Content { default, sections, .. }, mut warnings) = self.load()?;
        let mut of_default = doubts(&default);
        if of_default.is_empty() && self.file.is_some() {
            let schemes = [Scheme::S3, Scheme::Google, Scheme::Azure].into_iter();
            let mentioned = schemes.filter(|scheme| default.mention(*scheme));
            of_default.extend(mentioned.filter_map(|scheme| refusal_of_client(&default, scheme)));
        }
        warnings.extend(of_default);
        for Section { folder, variables } in &sections {
            let mut own = doubts(variables);
            if own.is_empty() {
                own.extend(refusal_of_client(variables, folder.scheme()));
            }
            let is_silent = variables.0.iter().all(|(name, _)| name != ENCRYPTION);
            if folder.scheme() == Scheme::S3 && is_silent && default.get(&[ENCRYPTION]).is_some() {
                own.push(format!(
                    "{ENCRYPTION} does not count here; set it here too, even if empty"
                ));
            }
            warnings.extend(own.iter().map(|why| format!("[store {folder}]: {why}")));
        }
        Ok(warnings)
    }

    /// Returns the same as [`read`](Self::read), and warnings about the file. Blocks.
    pub fn load(&self) -> Result<Parsed<Content>, String> {
        let profile = self.environment.iter().find(|(name, _)| name == file::PROFILE);
        let parse = |text: &str| sections::parse(text, profile.map(|(_, value)| value.as_str()));
        let (mut content, warnings) = match &self.file {
            Some(path) => read_file("storage_keys_file", path, parse)?,
            None => Parsed::default(),
        };
        content.default.0.splice(..0, self.environment.iter().cloned());
        if self.forbids_metadata {
            content.default.0.push((METADATA_DISABLED.to_owned(), "true".to_owned()));
        }
        Ok((content, warnings))
    }
}

/// Returns the text of a file that may be refused for its encoding. A place whose title is missed
/// would get the keys of another store. Blocks.
fn read_for_titles(file: &Path) -> std::io::Result<String> {
    let bytes = encoding::read_bytes(file)?;
    let text = encoding::decode_lossy(&bytes).replace('\r', "\n");
    Ok(text.replace(|character| !encoding::is_visible(character), ""))
}

/// Returns warnings about the variables of one store. Blocks.
fn doubts(variables: &Variables) -> Vec<String> {
    let mut warnings = Vec::from_iter(variables.check("").err());
    warnings.extend(google::resolve(variables).err());
    warnings.extend(azure::check(variables).err());
    for (half, other) in file::HALVES {
        if variables.get(&[half]).is_some() && variables.get(&[other]).is_none() {
            warnings.push(format!(
                "{half} is set without {other}; set both, in storage_keys_file or the environment"
            ));
        }
    }
    for name in CA_BUNDLES {
        let why = variables.get(&[name]).and_then(|path| Options::read_bundle(path).err());
        warnings.extend(why.map(|why| format!("{name} is ignored: {why}")));
    }
    warnings
}

/// Creates a client as the first request would, and returns the reason if that fails. Connects to
/// nothing. Blocks.
fn refusal_of_client(variables: &Variables, scheme: Scheme) -> Option<String> {
    let bucket = match scheme {
        Scheme::File => return None,
        Scheme::S3 => "s3://bucket",
        Scheme::Google => "gs://bucket",
        Scheme::Azure if azure::resolve(variables, "az://container").is_ok() => "az://container",
        // The URL of a warehouse may name the account.
        Scheme::Azure => "abfss://container@account.dfs.core.windows.net",
    };
    let error = variables.connect(scheme, bucket, 0).err()?;
    Some(format!("each request to the store would fail: {}", variables.unusable(error).reason))
}

/// Reads a file on a thread that may block.
pub(super) async fn off_thread<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(read).await.map_err(|error| error.to_string())?
}

/// Reads and parses a file with keys. Errors and warnings contain the configuration key `name` that
/// names the file. Blocks.
pub(super) fn read_file<T>(
    name: &str,
    file: &Path,
    parse: impl FnOnce(&str) -> Result<Parsed<T>, String>,
) -> Result<Parsed<T>, String> {
    let named = format!("{name} {}", shown_path(file));
    let text = reader::read(file).map_err(|error| error.to_string());
    let parsed = text.and_then(|text| Ok((parse(&text)?, reader::literal::warnings(&text))));
    let ((content, mut warnings), odd) =
        parsed.map_err(|why| format!("cannot use {named}: {why}"))?;
    warnings.extend(odd);
    Ok((content, warnings.iter().map(|warning| format!("{named}: {warning}")).collect()))
}

/// Returns the text of the value in line `number`. A secret may begin with a quote or end with a
/// backslash; any other doubt is an error.
pub(super) fn taken(
    number: usize,
    name: &str,
    value: Value,
    warnings: &mut Vec<String>,
) -> Result<String, String> {
    let name = name.to_ascii_lowercase();
    let is_secret = ["secret", "token", "password"].iter().any(|word| name.contains(word))
        || name.ends_with("key")
        || name.ends_with("connection_string");
    match value.doubt {
        None => {}
        Some(Doubt::Remark) if !is_secret => {}
        Some(doubt @ (Doubt::Quote | Doubt::Backslash)) if is_secret => {
            let advice = doubt.advice();
            warnings.push(format!("the secret in line {number} is taken as it is; it {advice}"));
        }
        Some(doubt) => return Err(format!("the value in line {number} {}", doubt.advice())),
    }
    Ok(value.text)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[tokio::test]
    async fn the_file_goes_before_the_environment_and_is_read_each_time() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("keys");
        let variables = [("AWS_REGION", "a"), ("PATH", "/bin")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let keys = Keys::new(variables.into_iter(), Some(file.clone()));
        assert!(keys.read().await.err().unwrap().contains("storage_keys_file"));
        let wanted = |value: &str| {
            [("AWS_REGION", "a"), ("AWS_REGION", value)].map(|(n, v)| (n.to_owned(), v.to_owned()))
        };
        std::fs::write(&file, "# keys\nexport AWS_REGION = \"b\"\n").unwrap();
        assert_eq!(keys.read().await.unwrap().default.0, wanted("b"));
        std::fs::write(&file, "AWS_REGION='c'").unwrap();
        assert_eq!(keys.read().await.unwrap().default.0, wanted("c"));
    }

    #[test]
    fn keys_that_the_client_of_their_store_refuses_get_a_warning() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("keys");
        let check = |text: &str| {
            std::fs::write(&file, format!("AWS_EC2_METADATA_DISABLED=true\n{text}")).unwrap();
            Keys::new(std::iter::empty(), Some(file.clone())).check().unwrap().concat()
        };
        let s3 = "AWS_ENDPOINT_URL=https://127.0.0.1:1\nAWS_ACCESS_KEY_ID=a\n\
                  AWS_SECRET_ACCESS_KEY=hidden-secret\n";
        assert_eq!(check(s3), "");

        let account = folder.path().join("account.json");
        let key = r"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
        let json = format!(r#"{{"private_key":"{key}","private_key_id":"a","client_email":"b"}}"#);
        std::fs::write(&account, json).unwrap();
        for text in [
            format!("{s3}AWS_SERVER_SIDE_ENCRYPTION=yes"),
            format!("[store s3://other]\n{s3}AWS_TIMEOUT=soon"),
            format!(
                "GOOGLE_BASE_URL=https://127.0.0.1:1\nGOOGLE_SERVICE_ACCOUNT={}",
                account.display()
            ),
        ] {
            let warning = check(&text);
            assert!(warning.contains("would fail") && !warning.contains("hidden"), "{warning}");
        }
    }

    #[test]
    fn half_a_key_gets_a_warning() {
        let check = |id: &str| {
            let all = [("AWS_ACCESS_KEY_ID", id), ("AWS_SECRET_ACCESS_KEY", "b")];
            let all = all.map(|(name, value)| (name.to_owned(), value.to_owned()));
            Keys::new(all.into_iter(), None).check().unwrap().concat()
        };
        assert_eq!(check("a"), "");
        assert!(check("").contains("without AWS_ACCESS_KEY_ID"));
    }
}
