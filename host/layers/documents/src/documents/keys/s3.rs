//! Reads from variables where a store of S3 is, and whether they log in.

use reqwest::Url;

use super::file::{KEY_ID, ROLE};
use crate::documents::buckets::Variables;

/// The variable that puts the bucket into the host name.
pub const VIRTUAL_HOSTED: &str = "AWS_VIRTUAL_HOSTED_STYLE_REQUEST";
/// The setting of engines that says the opposite.
pub const PATH_STYLE: &str = "s3.path-style-access";
/// The endpoint that overrides all others.
pub const OWN_ENDPOINT: &str = "AWS_ENDPOINT_URL_S3";

/// Parses a flag as the library does.
pub fn flag(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "1" | "true" | "on" | "yes" | "y" => Some(true),
        "0" | "false" | "off" | "no" | "n" => Some(false),
        _ => None,
    }
}

/// Returns whether an endpoint belongs to AWS. It may lack its scheme.
pub fn is_aws(endpoint: &str) -> bool {
    let scheme = if endpoint.contains("://") { "" } else { "https://" };
    let Ok(url) = Url::parse(&format!("{scheme}{endpoint}")) else { return false };
    let host = url.host_str().unwrap_or_default();
    [".amazonaws.com", ".amazonaws.com.cn", ".api.aws"].iter().any(|end| host.ends_with(end))
}

/// Returns the endpoint of Amazon S3 in a region.
pub fn of_region(region: &str) -> String {
    let country = if region.starts_with("cn-") { ".cn" } else { "" };
    format!("https://s3.{region}.amazonaws.com{country}")
}

/// Returns the endpoint of Amazon S3 for a bucket. A directory bucket has its zone in its name.
pub fn of_bucket(bucket: &str, region: &str) -> String {
    let base = bucket.strip_suffix("--x-s3").or_else(|| bucket.strip_suffix("--xa-s3"));
    match base.and_then(|base| base.rsplit_once("--")) {
        Some((_, zone)) => of_region(region).replacen("s3", &format!("s3express-{zone}"), 1),
        None => of_region(region),
    }
}

/// Returns an endpoint in one spelling, without a slash at its end.
pub fn normal(endpoint: &str) -> String {
    let url = Url::parse(endpoint);
    url.as_ref().map_or(endpoint, Url::as_str).trim_end_matches('/').to_owned()
}

impl Variables {
    pub fn is_on(&self, name: &str) -> bool {
        self.get(&[name]).and_then(flag) == Some(true)
    }

    pub fn region(&self) -> Option<&str> {
        self.get(&["AWS_REGION", "AWS_DEFAULT_REGION"])
    }

    /// Returns the endpoint that the library takes.
    pub fn s3_endpoint(&self) -> Option<&str> {
        let general =
            self.last("aws_", |name| ["aws_endpoint", "aws_endpoint_url"].contains(&name));
        self.get(&[OWN_ENDPOINT]).or(general.map(|(_, value)| value))
    }

    pub fn is_at_aws(&self) -> bool {
        self.s3_endpoint().is_none_or(is_aws)
    }

    /// Returns whether the variables have keys for S3, or their source, or say that none is needed.
    pub fn has_login(&self) -> bool {
        self.get(&[KEY_ID, ROLE]).is_some() || self.is_on("AWS_SKIP_SIGNATURE")
    }
}
