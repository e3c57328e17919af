//! Parses the file with keys for engines. No message contains a value, which may be a secret.

use super::cloud::{self, TEMPORARY};
use super::temporary::{
    DIALECT, EXTERNAL_ID, KEY_ID, KMS_KEY, REGION, ROLE, SEAWEEDFS, SECRET, SERVICE, TOKEN,
};
use super::{KEY, Section, Settings};
use crate::config::reader::{self, Entry};
use crate::documents::Location;
use crate::documents::buckets::is_url;
use crate::documents::keys::{Parsed, taken, titles};

pub(super) const ENDPOINT: &str = "s3.endpoint";
/// The setting that lets engines get the keys of a section unchanged. Its name has a dot, so that
/// earlier releases accept a file with it.
const STATIC: &str = "vending.static";

/// The settings that decide which keys engines get, and who is asked for them.
const PROTECTING: [&str; 11] = [
    ROLE,
    KEY_ID,
    SECRET,
    TOKEN,
    REGION,
    SERVICE,
    EXTERNAL_ID,
    KMS_KEY,
    ENDPOINT,
    TEMPORARY,
    DIALECT,
];

/// The names that AWS has for some of them.
const OF_AWS: [(&str, &str); 7] = [
    ("aws_access_key_id", KEY_ID),
    ("aws_secret_access_key", SECRET),
    ("aws_session_token", TOKEN),
    ("aws_region", REGION),
    ("region", REGION),
    ("aws_endpoint_url", ENDPOINT),
    ("endpoint_url", ENDPOINT),
];

/// Settings that are half a key, each with the other half.
const HALVES: [(&str, &str); 8] = [
    (SECRET, KEY_ID),
    (TOKEN, KEY_ID),
    (KEY_ID, SECRET),
    ("client.secret-access-key", "client.access-key-id"),
    ("client.access-key-id", "client.secret-access-key"),
    ("adls.auth.shared-key.account.key", "adls.auth.shared-key.account.name"),
    ("adls.auth.shared-key.account.name", "adls.auth.shared-key.account.key"),
    ("adls.client-secret", "adls.client-id"),
];

/// The sections of a file, some of which may have mistakes.
#[derive(Default)]
pub(super) struct UsableSections {
    pub sections: Vec<Section>,
    /// The mistake of each other section, with the lines that may say which places it is for.
    pub slips: Vec<(String, Vec<String>)>,
}

impl UsableSections {
    /// Parses each section on its own, so that a mistake in one does not stop the others.
    pub fn parse(text: &str) -> Self {
        // A title that has lost a bracket ends up among the settings of the section before it.
        let is_broken = |line: &&str| !line.starts_with('[') || !line.contains(']');
        let broken = Vec::from_iter(titles::candidates(text).filter(is_broken));
        let mut usable = Self::default();
        let entries = reader::entries(text);
        for lines in entries.chunk_by(|_, (_, next)| !matches!(next, Entry::Section(_))) {
            match parse_entries(lines.to_vec()) {
                Ok((section, _)) => usable.sections.extend(section),
                Err(why) => {
                    let mut titles = Vec::from_iter(broken.iter().map(|line| (*line).to_owned()));
                    if let Entry::Section(title) = &lines[0].1 {
                        titles.push(title.clone());
                    }
                    usable.slips.push((format!("cannot use a section of {KEY}: {why}"), titles));
                }
            }
        }
        usable
    }

    /// Returns the chosen section, unless one with a mistake may be meant for the folders. Without
    /// a section, the error is any mistake of the file, or else `missing`.
    pub fn confirm<'a>(
        &self,
        chosen: Option<&'a Section>,
        folders: &[Location],
        missing: impl FnOnce() -> String,
    ) -> Result<&'a Section, String> {
        let covers = |title: &String| {
            let around = chosen.map(|section| &section.folder);
            folders.iter().any(|folder| titles::may_cover(title, folder, around))
        };
        if let Some((reason, _)) = self.slips.iter().find(|(_, titles)| titles.iter().any(covers)) {
            return Err(reason.clone());
        }
        chosen.ok_or_else(|| self.slips.first().map_or_else(missing, |(reason, _)| reason.clone()))
    }
}

/// Parses sections, which begin with a title such as `[read URL]`, and their lines `name = value`.
pub(super) fn parse(text: &str) -> Result<Parsed<Vec<Section>>, String> {
    parse_entries(reader::entries(text))
}

fn parse_entries(entries: Vec<(usize, Entry)>) -> Result<Parsed<Vec<Section>>, String> {
    let (mut sections, mut warnings) = (Vec::<Section>::new(), Vec::new());
    for (number, entry) in entries {
        let (written, value) = match entry {
            Entry::Section(title) => {
                sections.push(section(&title).ok_or_else(|| {
                    format!(
                        "line {number} is not [read URL], [write URL] or [sign URL] with a prefix \
                         or bucket"
                    )
                })?);
                continue;
            }
            Entry::Pair(written, value) if !value.text.is_empty() => (written, value),
            _ => return Err(format!("line {number} is not name = value")),
        };
        let Some(section) = sections.last_mut() else {
            return Err(format!("line {number} comes before the first [read URL] or [write URL]"));
        };
        let name = name(&written, &value.text).map_err(|why| format!("line {number} {why}"))?;
        let value = taken(number, &name, value, &mut warnings)?;
        if name == SERVICE && !is_url(&value) {
            return Err(format!("line {number}: {name} must begin with https:// or http://"));
        }
        if name == DIALECT && !value.eq_ignore_ascii_case(SEAWEEDFS) {
            return Err(format!("line {number}: {name} can only be {SEAWEEDFS}; else remove it"));
        }
        section.settings.insert(name, value);
    }
    for section in &mut sections {
        let is_static = section.settings.remove(STATIC).is_some_and(|value| value == "true");
        let Section { folder, settings, .. } = &*section;
        if settings.is_empty() {
            return Err(format!("the section of {folder} is empty"));
        }
        cloud::check(folder, settings)?;
        for (half, other) in HALVES {
            if settings.contains_key(half) && !settings.contains_key(other) {
                let message = format!("the section of {folder} has {half} without {other}; add it");
                // In the other cases, engines may have the missing half in their own settings.
                if other == KEY_ID {
                    return Err(message);
                }
                warnings.push(message);
            }
        }
        if !(section.signs || section.is_temporary() || is_static) {
            return Err(format!(
                "the section of {folder} would give its lasting keys to the users of each table; \
                 add {ROLE} = ARN for S3, or use {TEMPORARY} = table for Azure and Google Cloud. \
                 If engines must get these keys, add {STATIC} = true"
            ));
        }
    }
    sections.iter().filter(|section| section.signs).try_for_each(super::signer::check)?;
    Ok((sections, warnings))
}

/// Returns the name under which a setting is used.
fn name(written: &str, value: &str) -> Result<String, String> {
    let lower = written.to_lowercase();
    let of_aws = OF_AWS.into_iter().find(|(other, _)| *other == lower).map(|(_, name)| name);
    if let Some(name) = of_aws.or(PROTECTING.into_iter().find(|name| *name == lower)) {
        return Ok(name.to_owned());
    }
    // With a misspelt role, engines would get the keys that may assume it.
    let letters = reader::letters(written);
    let names_role = ["assum", "rolearn"].iter().any(|part| letters.contains(part))
        || (value.starts_with("arn:") && value.contains(":role/"));
    if !written.contains('.') {
        return Err(format!("is neither {ROLE} nor a setting with a dot, nor {TEMPORARY}"));
    }
    if names_role {
        return Err(format!(
            "is about a role, but engines would get the lasting keys; write {ROLE} = ARN, and \
             {EXTERNAL_ID} if the role demands one"
        ));
    }
    // Other stores have the same settings under prefixes of their own.
    let is_of_store = |right: &&str| right.split('.').next() == lower.split('.').next();
    if let Some(right) = reader::nearest(written, PROTECTING.into_iter().filter(is_of_store)) {
        return Err(format!("has an unknown name; did you mean {right}?"));
    }
    // Longer names can contain those of tags, accounts and headers, whose case may count.
    let is_plain = written.matches('.').count() == 1 && !lower.starts_with("header.");
    Ok(if is_plain || !written.contains(char::is_lowercase) { lower } else { written.to_owned() })
}

/// Returns the section with this title.
fn section(title: &str) -> Option<Section> {
    let (access, folder) = title.split_once(char::is_whitespace)?;
    let (writes, signs) = match access.to_ascii_lowercase().as_str() {
        "read" => (false, false),
        "write" => (true, false),
        "sign" => (true, true),
        _ => return None,
    };
    let folder = Location::parse(folder.trim().trim_matches(['"', '\''])).ok()?;
    Some(Section { writes, signs, folder, settings: Settings::new() })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn names_are_taken_in_any_case_and_values_without_remarks() {
        let text = "; keys\r\n[WRITE s3://b] # all\nexport S3.ACCESS-KEY-ID = 'a'\n\
                    aws_secret_access_key = b#c # rotated\ns3.write.tags.Team = d\n\
                    Vending.Static = true";
        let (sections, _) = parse(text).unwrap();
        let found: Vec<_> = sections[0].settings.iter().map(|(n, v)| (&**n, &**v)).collect();
        assert_eq!(found, [(KEY_ID, "a"), (SECRET, "b#c"), ("s3.write.tags.Team", "d")]);
        assert!(sections[0].writes);
    }

    #[test]
    fn no_slip_in_the_role_hands_out_lasting_keys() {
        for name in
            ["s3.assume-role", "client.assume-role.arn", "s3.role-arn", "s3.rol", "role_arn"]
        {
            let error = parse(&format!("[read s3://b]\n{name} = arn:aws:iam::1:role/r")).err();
            assert!(
                error.is_some_and(|why| why.contains("line 2") && why.contains(ROLE)),
                "{name}"
            );
        }
    }

    #[test]
    fn lasting_keys_are_vended_only_on_request() {
        let keys = "s3.access-key-id = a\ns3.secret-access-key = b";
        for (access, line, is_accepted) in [
            ("read", "", false),
            ("write", "", false),
            ("write", "vending.static = false", false),
            ("write", "vending.static = true", true),
            ("write", "assume-role = r", true),
            ("sign", "", true),
        ] {
            let parsed = parse(&format!("[{access} s3://b]\n{keys}\n{line}"));
            assert_eq!(parsed.is_ok(), is_accepted, "{access} {line}");
        }
    }

    #[test]
    fn half_a_key_is_refused_or_gets_a_warning() {
        let with = |name: &str| {
            parse(&format!("[read s3://b]\n{STATIC} = true\n{name} = x")).map(|(_, said)| said)
        };
        let lacks = |half: &str, other: &str| {
            format!("the section of s3://b has {half} without {other}; add it")
        };
        assert_eq!(with("aws_secret_access_key"), Err(lacks(SECRET, KEY_ID)));
        assert_eq!(with(TOKEN), Err(lacks(TOKEN, KEY_ID)));
        assert_eq!(with(KEY_ID), Ok(vec![lacks(KEY_ID, SECRET)]));
        assert_eq!(with(ROLE), Ok(Vec::new()));
    }
}
