//! The policies that a store gets for uploads into folders that are only read, and for SeaweedFS.

use serde_json::json;

use super::*;

const PATTERN: &str = "s3://b/main/*-??.parquet";

/// Returns the statements that the store has got for a writer on a branch, and the writer's keys.
async fn asked_for(section: &str, patterns: &str) -> Result<(Vec<Value>, Value), Failure> {
    let server = issuing().await;
    let mut scope = KeyScope::new(&["s3://b/dev".to_owned()], true, "");
    scope.folders.push("s3://b/main".to_owned());
    scope.is_confined = true;
    let defaults = [("quorate.uploads".to_owned(), patterns.to_owned())];
    let own = format!("[store s3://b]\n{}", lines(&server.url, "own"));
    let wanted = Delegation::KeysWithDefaults(scope, defaults.into());
    let keys = delegated(&own, &format!("{section}\nassume-role = r"), wanted).await?;

    let body = server.asked.lock()[0].body.clone();
    let policy = quorate_wire::percent_decode(body.split_once("Policy=").unwrap().1).unwrap();
    let policy: Value = serde_json::from_slice(&policy).unwrap();
    Ok((policy["Statement"].as_array().unwrap().clone(), keys))
}

/// Returns the resources on which the statements allow an action.
fn allowed(statements: &[Value], action: &str) -> Vec<Value> {
    let names = |one: &&Value| one["Action"].to_string().contains(&format!("\"s3:{action}\""));
    statements.iter().filter(names).map(|one| one["Resource"].clone()).collect()
}

#[tokio::test]
async fn a_writer_puts_only_the_named_files_into_a_folder_that_it_reads_and_deletes_none() {
    let (statements, keys) = asked_for("[write s3://b]", PATTERN).await.unwrap();
    let [own, named] =
        ["dev/*", "main/*-??.parquet"].map(|it| json!([format!("arn:aws:s3:::b/{it}")]));
    assert_eq!(allowed(&statements, "PutObject"), [own.clone(), named]);
    assert_eq!(allowed(&statements, "DeleteObject"), [own]);
    assert!(allowed(&statements, "UploadPart").is_empty(), "AWS has no such action");
    assert!(!keys.to_string().contains("uploads"), "{keys}");

    let (statements, _) = asked_for("[read s3://b]", PATTERN).await.unwrap();
    assert!(allowed(&statements, "PutObject").is_empty());
}

#[tokio::test]
async fn a_pattern_outside_of_the_folders_of_the_keys_is_refused() {
    for pattern in ["s3://b/other/*.parquet", "s3://b/main*", "s3://b/main/*${x}"] {
        assert!(asked_for("[write s3://b]", pattern).await.is_err(), "{pattern}");
    }
}

#[tokio::test]
async fn uploads_give_way_if_the_policy_has_no_room_for_them() {
    let patterns = Vec::from_iter((0..100).map(|number| format!("{PATTERN}{number}")));
    let (statements, _) = asked_for("[write s3://b]", &patterns.join("\n")).await.unwrap();
    assert_eq!(allowed(&statements, "PutObject"), [json!(["arn:aws:s3:::b/dev/*"])]);
}

#[tokio::test]
async fn seaweedfs_gets_its_own_names_for_uploads_in_parts_and_for_listings() {
    let section = "[write s3://b]\nsts.dialect = SeaweedFS";
    let (statements, keys) = asked_for(section, PATTERN).await.unwrap();
    for action in ["CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload"] {
        assert_eq!(allowed(&statements, action), allowed(&statements, "PutObject"));
    }
    let folders = json!(["arn:aws:s3:::b/dev/*", "arn:aws:s3:::b/main/*"]);
    assert!(allowed(&statements, "ListBucket").contains(&folders));
    assert!(!keys.to_string().contains("dialect"), "{keys}");

    let refused = asked_for("[write s3://b]\nsts.dialect = weed", PATTERN).await.unwrap_err();
    assert!(refused.message.contains("seaweedfs"), "{refused}");
}
