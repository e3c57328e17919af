//! Parses the file with keys of object stores: lines `NAME=value`, or a file of AWS with profiles.

use object_store::aws::AmazonS3ConfigKey;
use object_store::azure::AzureConfigKey;
use object_store::gcp::GoogleConfigKey;

use super::{PREFIXES, Parsed, azure, taken};
use crate::config::reader::{self, Entry};
use crate::documents::buckets::{CA_BUNDLES, METADATA_DISABLED, check_variable};

/// The variable that chooses a profile.
pub const PROFILE: &str = "AWS_PROFILE";
pub const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const TOKEN: &str = "AWS_SESSION_TOKEN";
pub const ROLE: &str = "AWS_ROLE_ARN";
pub const WEB_IDENTITY: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";

/// Variables that are half a key, each with the other half.
pub const HALVES: [(&str, &str); 3] = [(KEY_ID, SECRET), (SECRET, KEY_ID), (TOKEN, KEY_ID)];

/// Names that other clients of AWS have for the same things.
const ALIASES: [(&str, &str); 4] = [
    ("AWS_ACCESS_KEY", KEY_ID),
    ("AWS_SECRET_KEY", SECRET),
    ("AWS_SECURITY_TOKEN", TOKEN),
    ("AWS_S3_ENDPOINT", "AWS_ENDPOINT_URL_S3"),
];

/// Names without which a frontend would use other keys or another store, or encrypt nothing.
const PROTECTING: [&str; 17] = [
    KEY_ID,
    SECRET,
    TOKEN,
    ROLE,
    PROFILE,
    METADATA_DISABLED,
    "AWS_REGION",
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL",
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SSE_KMS_KEY_ID",
    "GOOGLE_SERVICE_ACCOUNT",
    "GOOGLE_SERVICE_ACCOUNT_KEY",
    "GOOGLE_APPLICATION_CREDENTIALS",
    "AZURE_STORAGE_ACCOUNT_NAME",
    "AZURE_STORAGE_ACCOUNT_KEY",
    "AZURE_CLIENT_SECRET",
];

/// Beginnings of the settings by which a profile gets its keys in a way that only AWS' tools know.
const INDIRECT: [&str; 4] = ["SOURCE_PROFILE", "CREDENTIAL_SOURCE", "CREDENTIAL_PROCESS", "SSO_"];

/// Returns the variables among these entries of a file: those before the first profile, and those
/// of the chosen one. `profile` is the choice of the environment, which the file overrides.
pub fn variables(
    text: &str,
    entries: Vec<(usize, Entry)>,
    profile: Option<&str>,
) -> Result<Parsed<Vec<(String, String)>>, String> {
    let chosen = choose(&entries, profile)?;
    let (mut variables, mut warnings) = (Vec::new(), Vec::new());
    let (mut counts, mut role_line) = (true, None);
    for (number, entry) in entries {
        let (written, value) = match entry {
            Entry::Section(title) => {
                counts = chosen.as_deref() == Some(profile_name(&title));
                continue;
            }
            Entry::Other if text.contains("\"private_key\"") => {
                return Err(format!(
                    "line {number} is not NAME=value; save Google's key in a file of its own, and \
                     write GOOGLE_SERVICE_ACCOUNT=path"
                ));
            }
            Entry::Other => return Err(format!("line {number} is not NAME=value")),
            Entry::Pair(..) if !counts => continue,
            Entry::Pair(written, value) => (written, value),
        };
        let Some(name) = name(&written).map_err(|why| format!("line {number} {why}"))? else {
            warnings.push(format!("line {number} is no setting of an object store and is ignored"));
            continue;
        };
        let value = taken(number, &name, value, &mut warnings)?;
        check_variable(&name, &value).map_err(|why| format!("line {number}: {why}"))?;
        if name == ROLE && chosen.is_some() {
            role_line = Some(number);
        }
        variables.push((name, value));
    }
    match role_line.filter(|_| variables.iter().all(|(name, _)| name != WEB_IDENTITY)) {
        Some(number) => Err(format!(
            "line {number} names a role, which a frontend assumes only with web_identity_token_file"
        )),
        None => Ok((variables, warnings)),
    }
}

pub fn profile_name(title: &str) -> &str {
    title.strip_prefix("profile ").unwrap_or(title).trim()
}

/// Returns the profile that counts, if the file has profiles.
pub fn choose(entries: &[(usize, Entry)], wanted: Option<&str>) -> Result<Option<String>, String> {
    let (mut wanted, mut profiles) = (wanted, Vec::new());
    for (_, entry) in entries {
        match entry {
            Entry::Section(title) => profiles.push(profile_name(title)),
            Entry::Pair(name, value) if name.eq_ignore_ascii_case(PROFILE) => {
                wanted = Some(&value.text);
            }
            _ => {}
        }
    }
    let wanted = match (wanted.filter(|wanted| !wanted.is_empty()), profiles.as_slice()) {
        (_, []) => return Ok(None),
        (Some(wanted), _) => wanted,
        (None, [only]) => *only,
        (None, _) => "default",
    };
    if profiles.contains(&wanted) {
        return Ok(Some(wanted.to_owned()));
    }
    Err(format!(
        "it has no profile [{wanted}]; choose one of {} by {PROFILE}=name, in its first line or in \
         the environment",
        profiles.join(", ")
    ))
}

/// Returns the variable that a name means, or `None` if it is for another program.
pub fn name(written: &str) -> Result<Option<String>, String> {
    let upper = written.to_ascii_uppercase().replace(['-', '.'], "_");
    if INDIRECT.iter().any(|first| upper.starts_with(first)) {
        return Err(format!("gets keys in a way that frontends lack; write {KEY_ID} and {SECRET}"));
    }
    // Profiles have most settings without the prefix.
    let has_prefix = PREFIXES.iter().any(|prefix| upper.starts_with(prefix));
    let is_of_profile = [
        "REGION",
        "ENDPOINT_URL",
        "ROLE_",
        "WEB_IDENTITY",
        "ACCESS_KEY",
        "SECRET_ACCESS",
        "CA_BUNDLE",
    ];
    let name = match is_of_profile.iter().any(|first| upper.starts_with(first)) {
        true => format!("AWS_{upper}"),
        false => upper,
    };
    if let Some((_, right)) = ALIASES.iter().find(|(alias, _)| *alias == name) {
        return Ok(Some((*right).to_owned()));
    }
    let lower = name.to_ascii_lowercase();
    let is_known = match lower.split('_').next() {
        Some("aws") => {
            lower.parse::<AmazonS3ConfigKey>().is_ok() || name == "AWS_ENDPOINT_URL_GLUE"
        }
        Some("google") => lower.parse::<GoogleConfigKey>().is_ok(),
        Some("azure") => {
            lower.parse::<AzureConfigKey>().is_ok() || azure::OF_TOOLS.contains(&name.as_str())
        }
        _ => false,
    };
    if is_known || CA_BUNDLES.contains(&name.as_str()) || PROTECTING.contains(&name.as_str()) {
        return Ok(Some(name));
    }
    let near = reader::nearest(&name, PROTECTING);
    match near.or_else(|| {
        reader::nearest(&format!("AWS_{name}"), [KEY_ID, SECRET]).filter(|_| !has_prefix)
    }) {
        Some(right) => Err(format!("has an unknown name; did you mean {right}?")),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use crate::documents::keys::sections::parse;

    const PROFILES: &str = "[default]\naws_access_key_id = a\nregion = r\noutput = json\n\n\
                            [profile lake] ; ours\naws_access_key_id = b";

    fn shown(text: &str, profile: Option<&str>) -> String {
        let variables = parse(text, profile).unwrap().0.default.0;
        variables.iter().map(|(name, value)| format!("{name}={value};")).collect()
    }

    #[test]
    fn files_of_shells_and_of_aws_give_the_same_variables() {
        for (text, wanted) in [
            ("export aws_region=\"r\" # Frankfurt\r\nPATH=/bin", "AWS_REGION=r;"),
            ("AWS_SECRET_KEY=a#b$c\\ # rotated", "AWS_SECRET_ACCESS_KEY=a#b$c\\;"),
            ("AWS_SECRET_KEY='a\\\nAWS_REGION=r", "AWS_SECRET_ACCESS_KEY='a\\;AWS_REGION=r;"),
            (PROFILES, "AWS_ACCESS_KEY_ID=a;AWS_REGION=r;"),
            ("[only]\nregion=r", "AWS_REGION=r;"),
        ] {
            assert_eq!(shown(text, None), wanted);
        }
        assert_eq!(shown(PROFILES, Some("lake")), "AWS_ACCESS_KEY_ID=b;");
    }

    #[test]
    fn a_wrong_line_is_named_without_its_text() {
        for (text, wanted) in [
            ("AWS_REGION=x\nhidden", "line 2 is not"),
            (
                "\nAWS_SECRET_ACESS_KEY=hidden",
                "line 2 has an unknown name; did you mean AWS_SECRET_",
            ),
            ("AWS_SECRET_ACCESS_KEY=hidden #hidden", "in quotes"),
            ("AWS_REGION='hidden", "no closing quote"),
            ("AWS_ENDPOINT_URL=hidden:9000", "http://"),
            ("[a]\nrole_arn = hidden", "line 2 names a role"),
            ("[a]\ncredential_process = hidden", "line 2 gets keys"),
            ("[a]\n[b]", "one of a, b"),
        ] {
            let error = parse(text, None).err().unwrap();
            assert!(error.contains(wanted) && !error.contains("hidden"), "{error}");
        }
    }
}
