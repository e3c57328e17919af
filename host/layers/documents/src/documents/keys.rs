//! Keys and endpoints of object stores, as this frontend is given them.
//!
//! They are never in the log, in the state, or in the program's log.

pub(super) mod azure;
mod file;
pub(super) mod google;
mod private;

use std::path::{Path, PathBuf};

use super::buckets::{CA_BUNDLES, METADATA_DISABLED, Variables};
use crate::config::reader::{self, Doubt, Value};
use crate::config::secrets::shown_path;
use crate::outside::Options;

/// The beginnings of the names that concern object stores.
const PREFIXES: [&str; 3] = ["AWS_", "GOOGLE_", "AZURE_"];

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

    /// Returns the names and values of the environment, followed by those of the file.
    pub async fn read(&self) -> Result<Vec<(String, String)>, String> {
        let keys = self.clone();
        let read = match self.file {
            Some(_) => off_thread(move || keys.load()).await,
            None => keys.load(),
        };
        read.map(|(settings, _)| settings)
    }

    /// Reads the file, and returns warnings about it and about the environment. Blocks.
    pub fn check(&self) -> Result<Vec<String>, String> {
        let (settings, mut warnings) = self.load()?;
        let variables = Variables(settings);
        warnings.extend(variables.check("").err());
        warnings.extend(google::resolve(&variables).err());
        warnings.extend(azure::check(&variables).err());
        for (half, other) in file::HALVES {
            if variables.get(&[half]).is_some() && variables.get(&[other]).is_none() {
                warnings.push(format!("{half} is set without {other}; set both, in storage_keys_file or the environment"));
            }
        }
        for name in CA_BUNDLES {
            let why = variables.get(&[name]).and_then(|path| Options::read_bundle(path).err());
            warnings.extend(why.map(|why| format!("{name} is ignored: {why}")));
        }
        Ok(warnings)
    }

    fn load(&self) -> Result<Parsed<Vec<(String, String)>>, String> {
        let (mut settings, mut warnings) = (self.environment.clone(), Vec::new());
        if let Some(path) = &self.file {
            let profile = self.environment.iter().find(|(name, _)| name == file::PROFILE);
            let parse = |text: &str| file::parse(text, profile.map(|(_, value)| value.as_str()));
            let (own, about_file) = read_file("storage_keys_file", path, parse)?;
            settings.extend(own);
            warnings = about_file;
        }
        if self.forbids_metadata {
            settings.push((METADATA_DISABLED.to_owned(), "true".to_owned()));
        }
        Ok((settings, warnings))
    }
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
        assert!(keys.read().await.unwrap_err().contains("storage_keys_file"));
        let wanted = |value: &str| {
            [("AWS_REGION", "a"), ("AWS_REGION", value)].map(|(n, v)| (n.to_owned(), v.to_owned()))
        };
        std::fs::write(&file, "# keys\nexport AWS_REGION = \"b\"\n").unwrap();
        assert_eq!(keys.read().await.unwrap(), wanted("b"));
        std::fs::write(&file, "AWS_REGION='c'").unwrap();
        assert_eq!(keys.read().await.unwrap(), wanted("c"));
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
