//! Stores in a company's network.

use quorate_base::testing::service::Service;

use super::server::Server;
use super::*;
use crate::documents::Stores;

fn stores(endpoint: &str, further: &[(&str, &str)], file: Option<std::path::PathBuf>) -> Stores {
    let usual = [
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_ACCESS_KEY_ID", "frontend"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_CONNECT_TIMEOUT", "30s"),
    ];
    let all = usual.iter().chain(further);
    Stores::new(all.map(|(name, value)| ((*name).into(), (*value).into())), file)
}

#[tokio::test]
async fn a_store_with_a_private_ca_is_used_through_a_proxy_although_it_closes_connections() {
    let service = Service::start("<DeleteResult><Deleted><Key>x</Key></Deleted></DeleteResult>");
    let (service, folder) = (service.await, tempfile::tempdir().unwrap());
    let (ca, keys) = (folder.path().join("ca"), folder.path().join("keys"));
    std::fs::write(&ca, &service.ca).unwrap();
    std::fs::write(&keys, format!("[default]\nca_bundle = {}", ca.display())).unwrap();
    let (url, proxy) =
        (format!("https://{}", service.address), format!("http://u:p%23w%40@{}", service.address));
    let stores = stores(&url, &[("AWS_PROXY_URL", &proxy)], Some(keys));
    for _ in 0..3 {
        assert!(stores.get(&at(LAKE)).await.unwrap().is_some());
        stores.delete(&at(LAKE)).await.unwrap();
    }
    assert!(service.asked.lock()[0].starts_with("CONNECT"));
}

#[tokio::test]
async fn a_missing_or_wrong_setting_is_named_and_not_tried_again() {
    let service = Service::start("").await;
    for (scheme, further, wanted) in [
        ("https", &[][..], "UnknownIssuer; name its CA in AWS_CA_BUNDLE"),
        ("https", &[("AWS_CA_BUNDLE", "/missing/ca")], "cannot read /missing/ca"),
        ("http", &[], "AWS_ALLOW_HTTP=true"),
        ("https", &[("AWS_TIMEOUT", "long")], "AWS_TIMEOUT must be a time"),
    ] {
        let stores = stores(&format!("{scheme}://{}", service.address), further, None);
        let error = stores.get(&at(LAKE)).await.unwrap_err();
        assert!(error.kind == StoreErrorKind::Refused && error.reason.contains(wanted), "{error}");
    }
}

#[tokio::test]
async fn the_role_of_the_machine_is_enough_for_a_warehouse() {
    let check = async |server: Server| {
        let only = [("AWS_METADATA_ENDPOINT".to_owned(), server.url)];
        Stores::new(only.into_iter(), None).check_folder(&at(LAKE)).await
    };
    let with_role = Server::start(|asked| {
        let keys = r#"{"AccessKeyId": "a", "SecretAccessKey": "b", "Token": "c",
            "Expiration": "2100-01-01T00:00:00Z"}"#;
        (200, if asked.last().unwrap().path.ends_with("/role") { keys } else { "role" }.to_owned())
    });
    assert_eq!(check(with_role.await).await, Ok(()));
    let refused = check(Server::start(|_| (404, String::new())).await).await.unwrap_err();
    assert!(refused.reason.contains("AWS_REGION") && refused.reason.contains("404"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn a_deadline_during_an_attempt_keeps_the_cause_of_the_one_before() {
    use futures_util::FutureExt;
    let attempt = || {
        let error = crate::documents::StoreError::new(StoreErrorKind::Unavailable, "no route");
        tokio::time::sleep(Duration::from_secs(8)).map(|()| Err::<(), _>(error)).boxed()
    };
    let error = crate::documents::Calls::seeded(1).make(soon(), attempt).await.unwrap_err();
    assert!(error.kind == StoreErrorKind::Unknown && error.reason.contains("no route"), "{error}");
}
