//! Parses the sections `[store URL]` of the file with keys. Any other title is a profile of AWS.
//!
//! A section is read more strictly than the rest of the file, which other programs may share: if a
//! misspelt endpoint were ignored, the section's requests would go to AWS.

use quorate_wire::store_url::check_plain_bucket;
use reqwest::Url;

use super::file::{self, HALVES, PROFILE, ROLE, WEB_IDENTITY};
use super::s3::{self, PATH_STYLE, VIRTUAL_HOSTED};
use super::{Parsed, taken, titles};
use crate::config::reader::{self, Entry, Value};
use crate::documents::buckets::{METADATA_DISABLED, Variables, check_variable, prefix};
use crate::documents::{Location, Scheme};

/// Maximum number of sections. Each request to a store is compared with all of them.
pub const SECTIONS_MAX: usize = 1000;

/// The warning about a file whose only title is that of a section.
const LONE: &str = "a program of release 0.4.0 would use the only section for all buckets; to \
                    prevent that, write [default] as the first line";

/// The names that the engines' file has for the same things.
const OF_ENGINES: [(&str, &str); 8] = [
    ("s3.access-key-id", "AWS_ACCESS_KEY_ID"),
    ("s3.secret-access-key", "AWS_SECRET_ACCESS_KEY"),
    ("s3.session-token", "AWS_SESSION_TOKEN"),
    ("s3.endpoint", "AWS_ENDPOINT_URL"),
    ("sts.endpoint", "AWS_ENDPOINT_URL_STS"),
    ("s3.region", "AWS_REGION"),
    ("client.region", "AWS_REGION"),
    (PATH_STYLE, VIRTUAL_HOSTED),
];

/// The variables for one folder or bucket.
#[derive(Clone, PartialEq, Eq)]
pub struct Section {
    pub folder: Location,
    pub variables: Variables,
}

/// The content of the file.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Content {
    /// The variables for all places outside of the sections.
    pub default: Variables,
    pub sections: Vec<Section>,
    /// The lines with the titles of sections and profiles.
    pub titles: Vec<String>,
}

/// Parses the whole file. `profile` is the environment's choice among the profiles of AWS.
pub fn parse(text: &str, profile: Option<&str>) -> Result<Parsed<Content>, String> {
    let mut sections = Vec::<Section>::new();
    let mut others = Vec::new();
    let mut warnings = Vec::new();
    let mut is_inside = false;
    for (number, entry) in reader::entries(text) {
        if let Entry::Section(title) = &entry {
            let url = url_of(title);
            is_inside = url.is_some();
            if let Some(url) = url {
                let begun = Section::begin(url, &sections);
                sections.push(begun.map_err(|why| format!("line {number} {why}"))?);
                continue;
            }
        }
        match (entry, sections.last_mut().filter(|_| is_inside)) {
            (Entry::Pair(name, value), Some(last)) => {
                last.add(number, &name, value, &mut warnings)?
            }
            (entry, _) => others.push((number, entry)),
        }
    }
    for section in &sections {
        let checked = section.check(&sections);
        checked.map_err(|why| format!("the section [store {}] {why}", section.folder))?;
    }
    if sections.len() == 1 && !mentions_profile(&others, profile) {
        warnings.push(LONE.to_owned());
    }
    warnings.extend(sections.iter().filter_map(Section::doubt));
    warnings.extend(unused_stores(&others, profile));
    let slip = slip(&others);
    let parsed = file::variables(text, others, profile);
    match slip {
        Some(slip) if parsed.is_err() || !sections.is_empty() => return Err(slip),
        slip => warnings.extend(slip),
    }
    let (default, about_default) = parsed?;
    warnings.extend(about_default);
    let titles = titles::candidates(text).map(str::to_owned).collect();
    Ok((Content { default: Variables(default), sections, titles }, warnings))
}

/// Returns whether a text has the title of a section, whatever mistakes it has.
pub fn has_any(text: &str) -> bool {
    let mut entries = reader::entries(text).into_iter();
    entries.any(|(_, entry)| matches!(&entry, Entry::Section(title) if url_of(title).is_some()))
}

fn url_of(title: &str) -> Option<&str> {
    after_keyword(title).filter(|url| url.contains(":/"))
}

fn after_keyword(title: &str) -> Option<&str> {
    let (keyword, rest) = title.split_once(char::is_whitespace)?;
    keyword.eq_ignore_ascii_case("store").then(|| rest.trim().trim_matches(['"', '\'']))
}

/// Returns whether the entries have a profile, or they or the environment choose one.
fn mentions_profile(entries: &[(usize, Entry)], profile: Option<&str>) -> bool {
    let is_in_file = entries.iter().any(|(_, entry)| match entry {
        Entry::Section(_) => true,
        Entry::Pair(name, value) => name.eq_ignore_ascii_case(PROFILE) && !value.text.is_empty(),
        Entry::Other => false,
    });
    is_in_file || profile.is_some_and(|name| !name.is_empty())
}

/// Returns the advice for a profile whose title looks as if a section was meant.
fn slip(entries: &[(usize, Entry)]) -> Option<String> {
    entries.iter().find_map(|(number, entry)| {
        let Entry::Section(title) = entry else { return None };
        is_broken_section(title).then(|| no_section(*number))
    })
}

fn is_broken_section(title: &str) -> bool {
    title.contains(":/") || after_keyword(title).is_some()
}

fn no_section(number: usize) -> String {
    format!(
        "line {number} begins a profile of AWS, which is not tied to a bucket; for the keys of one \
         bucket or prefix, write [store s3://bucket/folder]"
    )
}

/// Returns a warning for each unused profile that seems to be meant for a store: its title begins
/// with the word `store`, or it has an endpoint or a setting of another cloud.
fn unused_stores(entries: &[(usize, Entry)], profile: Option<&str>) -> Vec<String> {
    let Ok(chosen) = file::choose(entries, profile) else { return Vec::new() };
    let is_of_store = |entry: &Entry| match entry {
        Entry::Section(title) => {
            let first_word = title.split(|c: char| !c.is_alphabetic()).next().unwrap_or_default();
            first_word.eq_ignore_ascii_case("store")
        }
        Entry::Pair(name, _) => {
            let name = name.to_ascii_lowercase();
            name.contains("endpoint") || name.starts_with("google_") || name.starts_with("azure_")
        }
        Entry::Other => false,
    };
    let mut warnings = Vec::new();
    for lines in entries.chunk_by(|_, (_, next)| !matches!(next, Entry::Section(_))) {
        let (number, Entry::Section(title)) = &lines[0] else { continue };
        let is_used = chosen.as_deref() == Some(file::profile_name(title));
        if !is_used && !is_broken_section(title) && lines.iter().any(|(_, it)| is_of_store(it)) {
            warnings.push(no_section(*number));
        }
    }
    warnings
}

impl Section {
    /// Returns a warning if the section probably contains no location.
    fn doubt(&self) -> Option<String> {
        self.folder.bucket().contains(|c: char| c.is_ascii_uppercase()).then(|| {
            format!(
                "[store {}] has capital letters in its bucket, and counts only for locations with \
                 the same letters; write the bucket as those locations do",
                self.folder
            )
        })
    }

    fn begin(url: &str, earlier: &[Self]) -> Result<Self, String> {
        let is_plain = |folder: &Location| {
            check_plain_bucket(url).is_ok() && folder.scheme() != Scheme::File && !url.contains('*')
        };
        let Some(folder) = Location::parse(url).ok().filter(is_plain) else {
            return Err(
                "needs the URL of one bucket or prefix, without a port, keys or *; write it \
                 like [store s3://bucket/folder]"
                    .to_owned(),
            );
        };
        if earlier.iter().any(|section| section.folder == folder) {
            return Err(format!("begins a second section for {folder}; remove one"));
        }
        if earlier.len() >= SECTIONS_MAX {
            return Err(format!("exceeds {SECTIONS_MAX} sections; join those of one bucket"));
        }
        Ok(Self { folder, variables: Variables::default() })
    }

    fn add(
        &mut self,
        number: usize,
        written: &str,
        value: Value,
        warnings: &mut Vec<String>,
    ) -> Result<(), String> {
        let name = self.name(written).map_err(|why| format!("line {number} {why}"))?;
        let mut value = taken(number, &name, value, warnings)?;
        check_variable(&name, &value).map_err(|why| format!("line {number}: {why}"))?;
        if name == VIRTUAL_HOSTED {
            let flag = s3::flag(&value).ok_or(format!("line {number} needs true or false"))?;
            value = (flag != written.eq_ignore_ascii_case(PATH_STYLE)).to_string();
        }
        self.variables.0.push((name, value));
        Ok(())
    }

    /// Returns the variable that a name means.
    fn name(&self, written: &str) -> Result<String, String> {
        let alias = OF_ENGINES.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(written));
        let prefix = prefix(self.folder.scheme());
        match file::name(alias.map_or(written, |(_, name)| name))? {
            Some(name) if name == PROFILE => {
                Err("chooses a profile, which a section cannot; write the keys there".to_owned())
            }
            Some(name) if self.variables.0.iter().any(|(earlier, _)| *earlier == name) => {
                Err(format!("sets {name} again; remove one line, or begin a new [store URL]"))
            }
            Some(name) if name.starts_with(prefix) || name == METADATA_DISABLED => Ok(name),
            _ => Err(format!(
                "is no setting for {}; write a known variable {prefix}.., or move the line above \
                 the first section",
                self.folder
            )),
        }
    }

    fn check(&self, all: &[Self]) -> Result<(), String> {
        let scheme = self.folder.scheme();
        if self.variables.0.is_empty() {
            return Err("is empty; add its endpoint and keys, or remove it".to_owned());
        }
        if scheme == Scheme::S3 {
            check_s3(&self.variables)?;
        }
        // A listing of the outer folder would miss the files of the inner one.
        let mut around = all.iter().filter(|outer| self.folder.is_in(&outer.folder));
        match around.find(|outer| outer.variables.address(scheme) != self.variables.address(scheme))
        {
            Some(Self { folder, .. }) => Err(format!(
                "lies inside [store {folder}], but in another store; give both the same endpoint \
                 and region, or prefixes that do not overlap"
            )),
            None => Ok(()),
        }
    }
}

fn check_s3(own: &Variables) -> Result<(), String> {
    for (half, other) in HALVES.into_iter().chain([(ROLE, WEB_IDENTITY), (WEB_IDENTITY, ROLE)]) {
        if own.get(&[half]).is_some() && own.get(&[other]).is_none() {
            return Err(format!("has {half} without {other}; add it"));
        }
    }
    let fault = match own.s3_endpoint().and_then(|endpoint| Url::parse(endpoint).ok()) {
        None if own.region().is_none() => {
            "does not say where the store is; add AWS_ENDPOINT_URL, or AWS_REGION for Amazon S3"
        }
        Some(url) if !url.username().is_empty() || url.password().is_some() => {
            "has a login in its endpoint, which engines would get; remove that login"
        }
        Some(url) if url.scheme() == "http" && !own.is_on("AWS_ALLOW_HTTP") => {
            "has an endpoint without TLS; write https://, or add AWS_ALLOW_HTTP=true to the section"
        }
        Some(url) if url.domain().is_none() && own.is_on(VIRTUAL_HOSTED) => {
            "cannot put the bucket in front of an IP address; use a host name, or the path style"
        }
        _ if !own.is_at_aws() && !own.has_login() => {
            "has an endpoint but no keys, and gets none of another store; add AWS_ACCESS_KEY_ID \
             and AWS_SECRET_ACCESS_KEY"
        }
        _ => return Ok(()),
    };
    Err(fault.to_owned())
}
