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

/// The first parts of names that are settings of a store or a connection, unless they are
/// [`TUNING`]. A later release of a client may add any name here.
const STORES: &str = "s3 s3a gcs gs adls adlfs oss hf hdfs ecs fs dfs ipc header rest signer \
    http-client";
/// The beginnings of the rest of such names that only set sizes, times and labels.
const TUNING: &str = "connect-timeout request-timeout cache-timeout multipart. write.tags. \
    write.table-tag-enabled write.namespace-tag-enabled write.storage-class delete.batch-size \
    delete.num-threads delete.tags. retry.num-retries retry.min-wait-ms retry.max-wait-ms \
    checksum-enabled read.block-size-bytes write.block-size-bytes channel. replication blocksize \
    block.size";
/// The first words of names that clients share with people, such as `client.name`.
const SHARED: &str = "client auth oauth2 ssl aws azure gcp google fabric hadoop io parquet orc \
    encryption";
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
    aws_s3_endpoint azure_storage_account_key azure_storage_account_name azure_storage_master_key";
/// Settings that become a part of a host's name. People use them too, for plain words.
const HOST_PARTS: &str = "region default_region account_name";

fn has(list: &str, item: &str) -> bool {
    list.split(' ').any(|known| known == item)
}

/// Returns whether a client may take a property of a table for a setting of its own.
#[doc(hidden)]
pub fn steers(name: &str, value: &str) -> bool {
    let name = name.trim().to_ascii_lowercase();
    let (first, rest) = name.split_once('.').unwrap_or((&name, ""));
    let names_class = [".impl", "-impl"].iter().any(|end| name.ends_with(end));
    // Each commit asks for each property, and most properties are Iceberg's own.
    if ["write", "read", "commit", "history", "rule"].contains(&first) {
        return names_class && !name.contains(".column.");
    }
    if !rest.is_empty() && has(STORES, first) {
        return names_class || !TUNING.split(' ').any(|start| rest.starts_with(start));
    }
    // Parquet's settings for one column end with its name.
    let mut words = name.split('#').next().unwrap_or_default().split(['.', '-', '_']);
    let is_shared = words.next().is_some_and(|first| has(SHARED, first));
    names_class
        || is_shared && words.any(|word| has(WORDS, word))
        || has(NAMES, &name)
        || has(HOST_PARTS, &name) && value.contains(['.', '/', '\\', ':', '@', '#', '?', '%'])
}
