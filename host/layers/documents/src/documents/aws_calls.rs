//! Signs calls to other services of AWS with the keys of the default store.

use object_store::aws::AwsAuthorizer;
use object_store::client::HttpRequest;
use reqwest::header::HeaderMap;
use reqwest::{Method, Url};

use super::Stores;
use super::buckets::is_url;

/// The library gives keys only with the client of a bucket. No request goes to this one.
const ANY_BUCKET: &str = "s3://any";

impl Stores {
    /// Returns the URL and all headers for a `POST` to a service. Endpoint and region come from
    /// AWS's usual variables, unless `region` names one.
    ///
    /// # Errors
    /// If keys or region are missing, or if a setting cannot be used.
    pub async fn sign_aws_call(
        &self,
        (service, region): (&str, Option<&str>),
        headers: HeaderMap,
        body: &str,
    ) -> anyhow::Result<(Url, HeaderMap)> {
        let choice = self.choice(None).await?;
        let keys = choice.default.identity(ANY_BUCKET).await?;
        let variables = &choice.default.variables;
        let region = region.or(variables.region());
        let Some(region) = region else { anyhow::bail!("the region is missing; set AWS_REGION") };
        let is_plain = region.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        anyhow::ensure!(is_plain, "'{region}' is no region, such as eu-west-1");
        let variable = format!("AWS_ENDPOINT_URL_{}", service.to_ascii_uppercase());
        let country = if region.starts_with("cn-") { ".cn" } else { "" };
        let of_aws = format!("https://{service}.{region}.amazonaws.com{country}");
        let url =
            variables.get(&[&variable, "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]).unwrap_or(&of_aws);
        anyhow::ensure!(is_url(url), "{variable} must begin with https:// or http://");
        let url = Url::parse(url)?;
        let mut request = HttpRequest::new(body.to_owned().into());
        *request.method_mut() = Method::POST;
        *request.uri_mut() = url.as_str().parse()?;
        *request.headers_mut() = headers;
        AwsAuthorizer::new(&keys, service, region).try_authorize(&mut request, None)?;
        Ok((url, request.into_parts().0.headers))
    }
}
