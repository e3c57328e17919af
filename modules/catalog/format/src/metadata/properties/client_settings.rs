//! The properties that steer the connections, the credentials or the code of a client.
//!
//! | client | use of a table's properties |
//! |---|---|
//! | PyIceberg, iceberg-go | lay them over their own settings for the store and the signer |
//! | Daft | converts the settings of PyIceberg |
//! | Polars | the same, and passes each name without a dot to the library `object_store` |
//! | Java (Spark, Flink) | loads the location provider; copies all into Hadoop's configuration |
//! | Sail | reads the table from the file that `metadata_location` names |
//! | iceberg-rust, DuckDB | none of this kind |
//!
//! All lists are in lower case, with blanks between their items.

/// The first parts of names that clients pass on whole, to Hadoop or into a request. Each such name
/// is a setting, unless it is [`TUNING`].
const OPEN: &str = "s3a fs dfs ipc header rest signer http-client";
/// The first parts of the names of stores, whose settings each client lists.
const STORES: &str = "s3 gcs gs adls adlfs oss hf hdfs ecs";
/// The words with which the rest of those settings begins.
const STORE_WORDS: &str = "acceleration access account acl allow analytics anon anonymous auth blob \
    chunked client connection consistency credential credentials cross crt decryption default \
    delete dfs directory disable dualstack encryption endpoint force host impersonate kerberos no \
    oauth2 path port preload profile project proxy refresh region remote requester resolve retry \
    role sas secret security server service session signer sse staging tenant token use user \
    version";
/// The schemes of the places of files. A value with another scheme is the address of a server.
const FILE_SCHEMES: &str = "s3 s3a s3n gs gcs abfs abfss wasb wasbs oss hf hdfs file";
/// The beginnings of the rest of such names that only set sizes, times and labels.
const TUNING: &str = "connect-timeout request-timeout cache-timeout multipart. write.tags. \
    write.table-tag-enabled write.namespace-tag-enabled write.storage-class delete.batch-size \
    delete.num-threads delete.tags. retry.num-retries retry.min-wait-ms retry.max-wait-ms \
    checksum-enabled read.block-size-bytes write.block-size-bytes channel. replication blocksize \
    block.size";
/// The first parts of names that clients share with people, such as `client.name`.
const SHARED: &str = "client auth oauth2 ssl hadoop io parquet orc";
/// The first two parts of further such names.
const SERVICES: &str = "aws.s3 aws.glue aws.sts azure.blob azure.adls1 azure.adls2 azure.keyvault \
    gcp.auth gcp.bigquery gcp.gcs google.cloud";
/// The words that make such a name a setting.
const WORDS: &str = "access algorithm allow anonymous arn auth authority base bearer cabundle cert \
    certificates class classes cli client codecs conditional copy credential credentials emulator \
    endpoint express fabric factory fallback host http identity kms manager msi password payer \
    profile provider proxy region role sas secret security server service session skip socket sse \
    tagging tenant token unsigned uri url virtual";
/// Further settings.
const NAMES: &str = "uri token credential auth auth.type ssl botocore_session default_scheme \
    default_netloc metadata_location metadata-location hadoop-conf-dir hive-conf-dir src-catalog \
    access_key access_key_id account_key allow_http allow_invalid_certificates \
    application_credentials authority_host authority_id base_url bearer_token client_secret \
    conditional_put container_credentials_full_uri container_credentials_relative_uri \
    container_authorization_token_file copy_if_not_exists credential_type endpoint_url \
    endpoint_url_sts federated_token_file identity_endpoint imdsv1_fallback master_key \
    metadata_endpoint msi_endpoint msi_resource_id proxy_ca_certificate proxy_excludes proxy_url \
    request_payer role_arn role_session_name s3_express sas_key sas_token secret_access_key \
    server_side_encryption service_account service_account_key service_account_path session_token \
    skip_signature sse_customer_key_base64 sse_kms_key_id unsigned_payload use_azure_cli \
    use_emulator use_fabric_endpoint virtual_hosted_style_request web_identity_token_file endpoint \
    endpoint_url_s3 oauth2-server-uri encryption.kms-type fabric_cluster_identifier \
    fabric_session_token fabric_token_service_url fabric_workload_host";
/// The settings of `object_store` that name their vendor.
const VENDOR_NAMES: &str = "aws_access_key_id aws_checksum_algorithm aws_conditional_put \
    aws_container_authorization_token_file aws_container_credentials_full_uri \
    aws_container_credentials_relative_uri aws_copy_if_not_exists aws_default_region \
    aws_disable_tagging aws_endpoint aws_endpoint_url aws_endpoint_url_s3 aws_endpoint_url_sts \
    aws_imdsv1_fallback aws_metadata_endpoint aws_profile aws_region aws_request_payer \
    aws_role_arn aws_role_session_name aws_s3_endpoint aws_s3_express aws_secret_access_key \
    aws_server_side_encryption aws_session_token aws_skip_signature aws_sse_bucket_key_enabled \
    aws_sse_customer_key_base64 aws_sse_kms_key_id aws_token aws_unsigned_payload \
    aws_virtual_hosted_style_request aws_web_identity_token_file azure_authority_host \
    azure_authority_id azure_client_id azure_client_secret azure_credential_type \
    azure_disable_tagging azure_endpoint azure_fabric_cluster_identifier \
    azure_fabric_session_token azure_fabric_token_service_url azure_fabric_workload_host \
    azure_federated_token_file azure_identity_endpoint azure_msi_endpoint azure_msi_resource_id \
    azure_skip_signature azure_storage_access_key azure_storage_account_key \
    azure_storage_account_name azure_storage_authority_host azure_storage_authority_id \
    azure_storage_client_id azure_storage_client_secret azure_storage_endpoint \
    azure_storage_master_key azure_storage_sas_key azure_storage_sas_token \
    azure_storage_tenant_id azure_storage_token azure_storage_use_emulator azure_tenant_id \
    azure_use_azure_cli azure_use_fabric_endpoint google_application_credentials google_base_url \
    google_bearer_token google_service_account google_service_account_key \
    google_service_account_path google_skip_signature";
/// The settings of its connections, which it takes after each of the [`VENDORS`].
const CONNECTION: &str = "allow_http allow_invalid_certificates proxy_url proxy_ca_certificate \
    proxy_excludes";
const VENDORS: &str = "aws_ azure_ google_";
/// Settings that become a part of a host's name. People use them too, for plain words.
const HOST_PARTS: &str = "region default_region account_name";
/// The number of words in a name that are looked at. No setting has half as many.
const WORDS_MAX: usize = 32;

fn has(list: &str, item: &str) -> bool {
    // The search for a text is much faster than the split.
    list.contains(item) && list.split(' ').any(|known| known == item)
}

/// Returns whether a client may take a property of a table for a setting of its own.
pub fn is_client_setting(name: &str, value: &str) -> bool {
    let name = name.trim().to_ascii_lowercase();
    let (first, rest) = name.split_once('.').unwrap_or((&name, ""));
    let names_class = [".impl", "-impl"].iter().any(|end| name.ends_with(end));
    // Each commit asks for each property, and most properties are Iceberg's own.
    if ["write", "read", "commit", "history", "rule"].contains(&first) {
        return names_class && !name.contains(".column.");
    }
    if names_class || has(NAMES, &name) {
        return true;
    }
    if rest.is_empty() {
        return match VENDORS.split(' ').find_map(|vendor| name.strip_prefix(vendor)) {
            Some(own) => has(CONNECTION, own) || has(VENDOR_NAMES, &name),
            None => has(HOST_PARTS, &name) && may_change_host(value),
        };
    }
    // Parquet's settings for one column end with its name.
    let mut words =
        rest.split('#').next().unwrap_or_default().split(['.', '-', '_']).take(WORDS_MAX);
    let is_tuning = || TUNING.split(' ').any(|start| rest.starts_with(start));
    if has(OPEN, first) {
        return !is_tuning();
    }
    if has(STORES, first) {
        // PyIceberg reads no table whose time limit is not a number of seconds.
        if is_tuning() && rest.ends_with("-timeout") {
            return !value.trim().parse().is_ok_and(|seconds: f64| seconds.is_finite());
        }
        // A later release of a client may add any name here.
        let is_known = words.next().is_some_and(|word| has(STORE_WORDS, word));
        return (is_known || is_address(value)) && !is_tuning();
    }
    let is_of = |service| name.strip_prefix(service).is_some_and(|end| end.starts_with('.'));
    (has(SHARED, first) || SERVICES.split(' ').any(is_of)) && words.any(|word| has(WORDS, word))
}

fn is_address(value: &str) -> bool {
    let scheme = value.split_once("://").map(|(scheme, _)| scheme.trim().to_ascii_lowercase());
    scheme.is_some_and(|scheme| !scheme.contains(' ') && !has(FILE_SCHEMES, &scheme))
}

/// Returns whether a part of a host's name can lead to another host, as `EU/UK` leads to `s3.eu`.
/// A blank makes the name invalid, unless the blank is in a user's name or after the host.
fn may_change_host(part: &str) -> bool {
    let host = part.split(['/', '\\', ':', '#', '?']).next().unwrap_or_default();
    let is_valid = !host.trim().contains(' ');
    part.contains('@') || is_valid && (host != part || host.contains(['.', '%']))
}
