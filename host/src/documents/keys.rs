//! Keys and endpoints of object stores, as this frontend is given them.
//!
//! They are never in the log, in the state, or in the program's log.

use std::path::{Path, PathBuf};

use super::buckets::METADATA_DISABLED;

/// The beginnings of the names that concern object stores.
const PREFIXES: [&str; 3] = ["AWS_", "GOOGLE_", "AZURE_"];

/// Maximum size of the file in bytes.
const FILE_BYTES_MAX: u64 = 64 << 10;

pub(super) struct Keys {
    environment: Vec<(String, String)>,
    file: Option<PathBuf>,
    /// True if no metadata service may be asked for keys, whatever the variables say.
    pub forbids_metadata: bool,
}

impl Keys {
    pub fn new(environment: impl Iterator<Item = (String, String)>, file: Option<PathBuf>) -> Self {
        let is_ours = |(name, _): &(String, String)| PREFIXES.iter().any(|p| name.starts_with(p));
        Self { environment: environment.filter(is_ours).collect(), file, forbids_metadata: false }
    }

    /// Returns the names and values of the environment, followed by those of the file.
    pub async fn read(&self) -> Result<Vec<(String, String)>, String> {
        let mut settings = self.environment.clone();
        if let Some(file) = &self.file {
            settings.extend(read_file("storage_keys_file", file, parse).await?);
        }
        if self.forbids_metadata {
            settings.push((METADATA_DISABLED.to_owned(), "true".to_owned()));
        }
        Ok(settings)
    }
}

/// Reads and parses a file with keys. An error contains the name of the configuration key `name`
/// that names the file.
pub(super) async fn read_file<T>(
    name: &str,
    file: &Path,
    parse: fn(&str) -> Result<T, String>,
) -> Result<T, String> {
    let wrong = |why: String| format!("cannot use {name} {}: {why}", file.display());
    let size = tokio::fs::metadata(file).await.map_err(|error| wrong(error.to_string()))?;
    if size.len() > FILE_BYTES_MAX {
        return Err(wrong(format!("it has over {FILE_BYTES_MAX} bytes")));
    }
    let text = tokio::fs::read_to_string(file).await.map_err(|error| wrong(error.to_string()))?;
    parse(&text).map_err(wrong)
}

/// Returns the lines of a file with keys, with their numbers. Skips empty lines and those that
/// begin with `#`.
pub(super) fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = (1..).zip(text.lines().map(str::trim));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

/// Returns a value without the quotes around it.
pub(super) fn unquoted(value: &str) -> &str {
    let quoted = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    quoted('"').or_else(|| quoted('\'')).unwrap_or(value)
}

/// Parses lines `NAME=value`. A line may begin with `export`, and the value may be in quotes. An
/// error does not contain the line, which may be a secret.
fn parse(text: &str) -> Result<Vec<(String, String)>, String> {
    let mut settings = Vec::new();
    for (number, line) in lines(text) {
        let line = line.strip_prefix("export ").unwrap_or(line);
        let pair = line.split_once('=').map(|(name, value)| (name.trim(), value.trim()));
        let Some((name, value)) =
            pair.filter(|(name, _)| PREFIXES.iter().any(|p| name.starts_with(p)))
        else {
            return Err(format!("line {number} is not AWS_.., GOOGLE_.. or AZURE_..=value"));
        };
        settings.push((name.to_owned(), unquoted(value).to_owned()));
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_wrong_line_is_named_without_its_text() {
        for text in ["AWS_REGION=x\nsecret", "\nPATH=secret"] {
            let error = parse(text).unwrap_err();
            assert!(error.contains("line 2") && !error.contains("secret"), "{error}");
        }
    }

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
}
