//! Tests of logins with the tokens of a provider that runs in the test.
#![allow(clippy::unwrap_used)]

mod kinds;
mod site;

use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::join_all;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::json;
use site::{ADDRESS, GROUP, ID, Key, NOW, Site, properties};

use super::{Grant, JWT_BYTES_MAX, OWN_EXCHANGES_MAX, PAUSE, PERIOD, Providers};
use crate::state_machine::{DB_ADMIN, PUBLIC};

#[tokio::test]
async fn a_token_gives_the_roles_of_its_groups_to_a_user_without_an_account() {
    let site = Site::start(&[]).await;
    let login = site.log_in(json!({ "sub": "root" })).await.unwrap();
    assert_eq!(login.account.to_string(), "'company:root'@'%'");
    assert_eq!(login.caller.roles, [DB_ADMIN, PUBLIC, ID, GROUP]);
    assert_eq!(login.until_us, Some((NOW + 60) * 1_000_000));
    assert!(site.logins.issue(&login).await.is_err(), "it gets no token that outlives its own");

    let again = site.log_in(json!({ "sub": "root", "groups": "other" })).await.unwrap();
    assert_eq!((again.caller.id, again.caller.roles), (login.caller.id, vec![PUBLIC, ID]));
    assert_ne!(site.log_in(json!({})).await.unwrap().caller.id, login.caller.id);
    assert_eq!(site.provider.fetches.load(Relaxed), 1);
}

/// Services store these ids, so the number must never change.
#[tokio::test]
async fn the_id_of_a_user_follows_from_its_subject_and_not_from_its_name() {
    let site = Site::start(&[("principal_field", "nickname")]).await;
    for nickname in ["ada", "root"] {
        let login = site.log_in(json!({ "sub": "customer-1", "nickname": nickname })).await;
        assert_eq!(login.unwrap().caller.id, 8_292_635_989_180_341_991);
    }
}

#[tokio::test]
async fn claims_are_texts_and_those_that_say_no_are_missing() {
    let site = Site::start(&[]).await;
    for (name, value, expected) in [
        ("email", json!("a@b"), Some("a@b")),
        ("teams", json!([1, "a"]), Some(r#"[1,"a"]"#)),
        ("is_staff", json!(false), None),
        ("email_verified", json!(true), Some("true")),
        ("email_verified", json!("true"), Some("true")),
        ("email_verified", json!("False"), None),
    ] {
        let login = site.log_in(json!({ name: value })).await.unwrap();
        assert_eq!(login.caller.claims.get(name), expected, "{name}");
    }
}

#[tokio::test]
async fn each_refusal_says_why() {
    let site = Site::start(&[]).await;
    let valid = site.token(json!({}));
    let [header, claims, signature] = valid.split('.').collect::<Vec<_>>()[..] else { panic!() };
    let of_root = site.token(json!({ "sub": "root" }));
    let of_root = of_root.split('.').nth(1).unwrap();
    // The public key is the secret, as in a well-known attack.
    let secret = EncodingKey::from_secret(site.key.jwk.to_string().as_bytes()).unwrap();
    let shared =
        jsonwebtoken::encode(&Header::new(Algorithm::HS256), &site.claims(json!({})), &secret);
    for (token, reason) in [
        (site.token(json!({ "exp": NOW })), "has expired at 2026-"),
        (site.token(json!({ "exp": null })), "no time of expiry"),
        (site.token(json!({ "nbf": NOW + 61 })), "not valid yet"),
        (site.token(json!({ "nbf": "now" })), "not valid yet"),
        (site.token(json!({ "aud": ["a", "b"] })), r#"another audience, ["a","b"]"#),
        (site.token(json!({ "aud": null })), "another audience, null"),
        (site.token(json!({ "iss": "https://127.0.0.9" })), "issuer, \"https://127.0.0.9"),
        (site.token(json!({ "sub": 7 })), "no claim 'sub'"),
        (site.token(json!({ "sub": "a\nb" })), "control characters"),
        (site.token(json!({ "pad": "x".repeat(JWT_BYTES_MAX) })), "larger than 65536 bytes"),
        (format!("{header}.{claims}."), "not signed"),
        // This header is {"alg":"none"}.
        (format!("eyJhbGciOiJub25lIn0.{claims}.{signature}"), "not signed"),
        (shared.unwrap(), "algorithm, \"HS256\", is not among"),
        (format!("{header}.{of_root}.{signature}"), "signature is wrong"),
        (Key::new("other").sign(&site.claims(json!({}))), "key, \"other\", is unknown"),
        (format!("{valid}.x"), "no signed JSON Web Token"),
        ("a.b.c".to_owned(), "no signed JSON Web Token"),
    ] {
        let refusal = site.logins.with_token(&token, ADDRESS).await.unwrap_err();
        assert!(refusal.code == 1045 && refusal.message.contains(reason), "{reason}: {refusal}");
    }
    let lenient = json!({ "nbf": NOW + 60, "aud": ["a", "quorate"], "exp": 1e300 });
    site.log_in(lenient).await.unwrap();
}

#[tokio::test]
async fn claims_can_be_nested_and_groups_can_have_a_prefix() {
    let site = Site::start(&[
        ("principal_field", "email"),
        ("groups_field", "/kubernetes.io/namespace"),
        ("group_prefix", "data-"),
        ("permitted_groups", "data-team, company:bob@example.com"),
    ])
    .await;
    let log_in = async |email: &str, namespace: &str, verified: bool| {
        let inner = json!({ "namespace": namespace });
        let claims = json!({ "email": email, "email_verified": verified, "kubernetes.io": inner });
        site.log_in(claims).await.map(|login| login.caller.roles.contains(&DB_ADMIN))
    };
    assert_eq!(log_in("ada@example.com", "team", true).await, Ok(true));
    assert_eq!(log_in("bob@example.com", "other", true).await, Ok(false));
    let refusal = log_in("ada@example.com", "other", true).await.unwrap_err();
    assert!(refusal.message.contains("none of the permitted_groups"), "{refusal}");
    let refusal = log_in("ada@example.com", "team", false).await.unwrap_err();
    assert!(refusal.message.contains("has not verified"), "{refusal}");
}

#[tokio::test]
async fn an_email_can_count_as_verified_unless_the_provider_doubts_it() {
    let site =
        Site::start(&[("principal_field", "/email"), ("quorate.assume_verified", "true")]).await;
    for verified in [json!(false), json!("False"), json!(0)] {
        let claims = json!({ "email": "ada@example.com", "email_verified": verified });
        assert!(site.log_in(claims).await.unwrap_err().message.contains("has not verified"));
    }
    let ada = site.log_in(json!({ "email": "ada@example.com", "sub": "" })).await.unwrap();
    let bob = site.log_in(json!({ "email": "bob@example.com", "sub": "" })).await.unwrap();
    assert_ne!(ada.caller.id, bob.caller.id);
}

#[tokio::test]
async fn nobody_gets_into_the_group_or_under_the_name_of_another_user() {
    let site = Site::start(&[]).await;
    let token = site.token(json!({ "groups": ["company:bob", "a:b"] }));
    for (name, fits) in [("company:ada", true), ("company:", true), ("company:a", false)] {
        let login = site.logins.with_named_token(name, &token, ADDRESS).await;
        let groups = login.ok().map(|login| login.external.unwrap().groups.join(" "));
        assert_eq!(groups.as_deref(), fits.then_some("a:b company:ada"), "{name}");
    }
    assert!(site.logins.with_password("ada", &token, ADDRESS).await.is_err());
}

#[tokio::test]
async fn keys_rotate_and_unknown_ones_do_not_flood_the_provider() {
    let site = Site::start(&[]).await;
    site.log_in(json!({})).await.unwrap();
    let new = Key::new("new");
    site.provider.keys.lock().push(new.jwk.clone());
    pass(PAUSE).await;
    let strange: Vec<_> =
        (0..50).map(|n| Key::new(&n.to_string()).sign(&site.claims(json!({})))).collect();
    let logins = join_all(strange.iter().map(|token| site.logins.with_token(token, ADDRESS))).await;
    assert!(logins.iter().all(Result::is_err));
    site.logins.with_token(&new.sign(&site.claims(json!({}))), ADDRESS).await.unwrap();
    assert_eq!(site.provider.fetches.load(Relaxed), 2);

    site.provider.keys.lock().remove(0);
    site.log_in(json!({})).await.unwrap();
    pass(PERIOD).await;
    site.logins.providers().renew(ID, PERIOD).await;
    assert!(site.log_in(json!({})).await.unwrap_err().message.contains("is unknown"));
}

#[tokio::test]
async fn strangers_do_not_flood_the_provider_with_requests_for_tokens() {
    let site = Site::start(&[("type", "oauth2"), ("client_id", "console")]).await;
    // The provider has no such page, so it refuses each request.
    let url = format!("{}/token", site.issuer);
    *site.provider.document.lock() =
        json!({ "authorization_endpoint": url, "token_endpoint": url });
    site.log_in(json!({})).await.unwrap();
    let providers = site.logins.providers();
    let ask = |address| providers.exchange("company", Grant::Refresh("guess"), address);
    let addresses = [ADDRESS; 2 * OWN_EXCHANGES_MAX].into_iter().chain([[10, 0, 0, 1].into()]);
    let answers = join_all(addresses.map(ask)).await;
    let codes: Vec<_> = answers.into_iter().map(|answer| answer.unwrap_err().code).collect();
    let (asked, spared) = ([1045; OWN_EXCHANGES_MAX], [1105; OWN_EXCHANGES_MAX]);
    assert_eq!(codes, [&asked[..], &spared[..], &[1045][..]].concat());
    pass(PAUSE).await;
    assert_eq!(ask(ADDRESS).await.unwrap_err().code, 1045);
}

#[tokio::test]
async fn known_keys_outlast_every_failure_of_the_provider_and_a_restart() {
    let site = Site::start(&[]).await;
    site.log_in(json!({})).await.unwrap();
    let elsewhere = site.issuer.replace("127.0.0.1", "localhost");
    for (document, reason) in [
        (json!({ "issuer": "other" }), "calls itself \"other\""),
        (json!({ "jwks_uri": format!("{elsewhere}/keys") }), "set jwks_url to it"),
        (json!({ "jwks_uri": format!("{}/moved", site.issuer) }), "status 307"),
        (json!({ "jwks_uri": format!("{}/large", site.issuer) }), "more than 1048576 bytes"),
        (json!({ "jwks_uri": format!("{}/error", site.issuer) }), "no list 'keys'"),
        (json!({ "jwks_uri": "file:///keys" }), "must be a URL"),
    ] {
        *site.provider.document.lock() = document;
        let restarted = site.restarted();
        restarted.providers().renew(ID, PAUSE).await;
        let failure = restarted.providers().failure(ID).unwrap();
        assert!(failure.contains(reason), "{failure}");
        restarted.with_token(&site.token(json!({})), ADDRESS).await.unwrap();
    }
    assert_eq!(site.provider.fetches.load(Relaxed), 1);
}

#[tokio::test]
async fn an_unknown_key_is_not_called_wrong_while_the_provider_gives_no_keys() {
    let site = Site::start(&[]).await;
    site.log_in(json!({})).await.unwrap();
    let token = Key::new("new").sign(&site.claims(json!({})));
    assert_eq!(site.restarted().with_token(&token, ADDRESS).await.unwrap_err().code, 1045);

    *site.provider.document.lock() = json!({ "jwks_uri": format!("{}/error", site.issuer) });
    let doubt = site.restarted().with_token(&token, ADDRESS).await.unwrap_err();
    assert_eq!((doubt.code, doubt.sqlstate.as_str()), (1105, "08S01"), "{doubt}");
}

#[tokio::test]
async fn keys_in_the_properties_need_no_provider() {
    let key = Key::new("own");
    let site = Site::start(&[("jwks", &json!({ "keys": [key.jwk] }).to_string())]).await;
    site.logins.with_token(&key.sign(&site.claims(json!({}))), ADDRESS).await.unwrap();
    assert_eq!(site.provider.fetches.load(Relaxed), 0);
}

#[test]
fn a_mistake_in_the_properties_is_named() {
    let check =
        |changes: &[(&str, &str)]| Providers::check(&properties("https://id.example", changes));
    for (change, reason) in [
        (("type", "authentication_ldap_simple"), "type must be jwt or oauth2"),
        (("type", "oauth2"), "needs a client_id"),
        (("client_id", "c"), "needs the type oauth2"),
        (("audience", "a"), "no property 'audience'"),
        (("required_issuer", ""), "set required_issuer"),
        (("required_issuer", "http://id.example"), "has no TLS"),
        (("required_audience", " , "), "set required_audience"),
        (("algorithms", "RS256, HS256"), "algorithms must"),
        (("permitted_groups", ","), "names no group"),
        (("group_prefix", "company:"), "cannot contain a colon"),
        (("jwks_url", "keys.json"), "jwks_url: this must be a URL"),
        (("jwks_url", "https://a:b@id.example"), "without user and password"),
        (("quorate.session_seconds", "0"), "a number above 0"),
        (("quorate.assume_verified", "yes"), "true or false"),
        (("jwks", r#"{"keys": []}"#), "no public key"),
        (("jwks", "{}"), "jwks: the set of keys has no list"),
        (("jwks", r#"{"keys": [{"kty": "EC", "d": "AA"}]}"#), "has a private key"),
        (("ca_certificate", "/etc/ca.crt"), "the text of a file"),
    ] {
        let refusal = check(&[change]).unwrap_err();
        assert!(refusal.message.contains(reason), "{refusal}");
    }
    for changes in [
        [("type", "AUTHENTICATION_OAUTH2"), ("client_id", "c")],
        [("required_issuer", "http://id.example"), ("allow_http", "true")],
        [("required_issuer", "no URL"), ("jwks_url", "http://[::1]:8080/keys")],
    ] {
        check(&changes).unwrap();
    }
}

/// Lets time pass. The clock runs again afterwards, because calls to the provider have a deadline.
async fn pass(time: std::time::Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}
