//! Tests with the shapes of tokens that the large providers send.

use serde_json::{Value, json};

use super::site::{ADDRESS, ID, Key, NOW, Site};
use crate::access::Login;

/// Starts a provider that also has a client for the console.
async fn with_console() -> Site {
    let site = Site::start(&[("type", "oauth2"), ("client_id", "console")]).await;
    let url = format!("{}/answer", site.issuer);
    site.alter(&[("auth_server_url", &url), ("token_server_url", &url)]);
    site
}

/// Returns the user's name, or the message of the refusal.
async fn answer(site: &Site, typ: &str, claims: &Value) -> String {
    let token = site.key.sign_as(typ, &site.claims(claims.clone()));
    let login = site.logins.with_token(&token, ADDRESS).await;
    login.map_or_else(|refusal| refusal.message, |login| login.caller.name)
}

fn ending(site: &Site, login: &Login) -> Option<String> {
    site.logins.confirm(login, &site.logins.accounts()).err().map(|failure| failure.message)
}

#[tokio::test]
async fn a_token_that_was_made_for_something_else_is_refused() {
    let site = with_console().await;
    for typ in ["logout+jwt", "application/SecEvent+JWT", "dpop+jwt", "dc+sd-jwt", "own+jwt"] {
        assert!(answer(&site, typ, &json!({})).await.contains("not for a login"), "{typ}");
    }
    let logout = json!({ "http://schemas.openid.net/event/backchannel-logout": {} });
    let of_wiki = json!({ "aud": ["wiki", "console"], "azp": "wiki" });
    for (claims, reason) in [
        (json!({ "events": logout }), "reports events"),
        (json!({ "typ": "Offline" }), "type \"Offline\""),
        (json!({ "typ": "reset-credentials" }), "not for a login"),
        (json!({ "token_use": "refresh_token" }), "not for a login"),
        (json!({ "cnf": { "jkt": "a" } }), "bound to a key"),
        (json!({ "cnf": { "x5t#S256": "a" } }), "bound to a key"),
        (of_wiki.clone(), "azp is \"wiki\""),
        (json!({ "aud": "console", "azp": "wiki" }), "azp is \"wiki\""),
        (json!({ "aud": null, "client_id": "console", "token_use": "access" }), "no claim aud"),
    ] {
        let answer = answer(&site, "JWT", &claims).await;
        assert!(answer.contains(reason), "{claims}: {answer}");
    }
    site.alter(&[("required_audience", "console")]);
    assert!(answer(&site, "JWT", &of_wiki).await.contains("another client"));

    site.alter(&[
        ("required_audience", "quorate, wiki"),
        ("quorate.token_types", "own+jwt"),
        ("quorate.allow_bound_tokens", "true"),
    ]);
    for claims in [of_wiki, json!({ "cnf": { "jkt": "a" } })] {
        assert_eq!(answer(&site, "own+jwt", &claims).await, "company:ada");
    }
}

#[tokio::test]
async fn a_token_that_is_only_unusual_logs_in() {
    let site = with_console().await;
    for typ in ["", "jwt", "JOSE", "at+JWT", "application/okta-internal-at+jwt", "id_token+jwt"] {
        assert_eq!(answer(&site, typ, &json!({})).await, "company:ada", "{typ}");
    }
    for claims in [
        // Programs at Keycloak, Entra ID, Google and Auth0.
        json!({ "aud": ["console", "account"], "azp": "etl", "typ": "Bearer" }),
        json!({ "aud": "console", "azp": "etl", "azpacr": "1" }),
        json!({ "aud": "console", "azp": "ada" }),
        json!({ "aud": ["quorate", "https://id.example/userinfo"], "azp": "etl" }),
        // ID tokens.
        json!({ "aud": "console", "token_use": "id", "event_id": "1", "nonce": "n" }),
        json!({ "aud": ["console", "project"], "azp": "console", "typ": "ID" }),
        json!({ "aud": ["console", "project"] }),
        json!({ "events": ["fair"], "typ": "employee", "cnf": {}, "iat": NOW + 600 }),
    ] {
        assert_eq!(answer(&site, "JWT", &claims).await, "company:ada", "{claims}");
    }
}

#[tokio::test]
async fn the_console_takes_only_an_id_token_of_the_chosen_provider_for_its_client() {
    let site = with_console().await;
    for (typ, claims, expected) in [
        ("at+jwt", json!({ "aud": "console" }), "an access token"),
        ("JWT", json!({ "aud": "console", "iss": "https://other.example" }), "another issuer"),
        ("JWT", json!({ "aud": "quorate" }), "not for the client_id"),
        ("JWT", json!({ "aud": ["console", "quorate"], "azp": "wiki" }), "another client"),
        ("JWT", json!({ "aud": ["console", "quorate"], "azp": "console" }), "taken"),
    ] {
        *site.provider.id_token.lock() = site.key.sign_as(typ, &site.claims(claims));
        let grant = super::Grant::Refresh("earlier");
        let answer = site.logins.providers().exchange("company", grant, ADDRESS).await;
        let answer = answer.map_or_else(|failure| failure.message, |_| "taken".to_owned());
        assert!(answer.contains(expected), "{expected}: {answer}");
    }
}

#[tokio::test]
async fn the_first_claim_of_a_list_names_the_user_and_an_address_must_be_verified() {
    let site = Site::start(&[("principal_field", "email, phone_number, azp")]).await;
    for (claims, expected) in [
        (json!({ "email": "a@b", "email_verified": "true", "azp": "etl" }), "company:a@b"),
        (json!({ "email": "a@b", "xms_edov": true }), "company:a@b"),
        (json!({ "email": "", "email_verified": false, "azp": "etl" }), "company:etl"),
        (json!({ "email": "a@b", "azp": "etl" }), "no claim 'email_verified'"),
        (json!({ "phone_number": "1", "phone_number_verified": false }), "has not verified"),
        (json!({}), "no claim 'email, phone_number, azp'"),
    ] {
        let answer = answer(&site, "JWT", &claims).await;
        assert!(answer.contains(expected), "{claims}: {answer}");
    }
}

#[tokio::test]
async fn an_administrator_sees_why_a_token_gives_no_roles() {
    let site = Site::start(&[]).await;
    let problems = || site.logins.providers().problems(ID).join("\n");
    for (field, mut claims, reason) in [
        ("", json!({ "_claim_names": { "groups": "src1" } }), "overage"),
        ("/groups", json!({ "hasgroups": true }), "overage"),
        ("", json!({}), "no claim 'groups'"),
        ("", json!({ "cognito:groups": ["a"] }), "to \"cognito:groups\""),
        ("", json!({ "https://a.example/roles": ["a"] }), "to \"https://a.example/roles\""),
        ("", json!({ "kubernetes.io": { "namespace": "a" } }), "to \"/kubernetes.io/namespace\""),
        (
            "realm_access.roles",
            json!({ "a": { "roles": ["a"] }, "realm_access": { "roles": ["a"] } }),
            "to \"/realm_access/roles\" or \"/a/roles\"",
        ),
        ("teams", json!({ "teams": [{ "id": 7 }] }), "not a list of texts"),
        ("teams", json!({ "teams": ["/data-team"] }), "[\"/data-team\"], has a role"),
    ] {
        site.alter(&[("groups_field", field), ("permitted_groups", "")]);
        claims["groups"] = Value::Null;
        site.log_in(claims.clone()).await.unwrap();
        site.log_in(json!({ "sub": "bob", (field.trim_matches('/')): "data-team" })).await.unwrap();
        let shown = problems();
        assert!(shown.starts_with("'company:ada' at 2026") && shown.contains(reason), "{shown}");
        site.alter(&[("permitted_groups", "data-team")]);
        assert_eq!(problems(), "");
        let refusal = answer(&site, "JWT", &claims).await;
        assert!(refusal.contains(reason.trim_end_matches(", has a role")), "{refusal}");
    }
    site.alter(&[("permitted_groups", "")]);
    site.log_in(json!({ "teams": "data-team" })).await.unwrap();
    assert_eq!(problems(), "");
}

#[tokio::test]
async fn a_change_that_would_refuse_a_token_ends_its_sessions() {
    for (change, reason) in [
        (("permitted_groups", "others"), "none of the permitted_groups"),
        (("required_audience", "other"), "another audience"),
        (("algorithms", "RS256"), "algorithm"),
        (("group_prefix", "partner/"), "other groups"),
        (("groups_field", "roles"), "other groups"),
        (("principal_field", "aud"), "another name"),
    ] {
        let site = Site::start(&[]).await;
        let login = site.log_in(json!({})).await.unwrap();
        site.alter(&[("comment", "harmless"), ("permitted_groups", "data-team, company:ada")]);
        assert_eq!(ending(&site, &login), None);
        site.alter(&[change]);
        assert!(ending(&site, &login).unwrap().contains(reason), "{reason}");
    }
}

#[tokio::test]
async fn a_withdrawn_key_ends_its_sessions_even_if_it_was_the_last_one() {
    let site = Site::start(&[]).await;
    let publish = async |keys: Vec<Value>| {
        *site.provider.keys.lock() = keys;
        site.logins.providers().renew(ID, std::time::Duration::ZERO).await;
    };
    let with = |member: &str, value: Value| {
        let mut key = site.key.jwk.clone();
        key[member] = value;
        vec![key]
    };
    let login = site.log_in(json!({})).await.unwrap();
    for left in [
        vec![Key::new("first").jwk],
        with("use", json!("enc")),
        with("key_ops", json!(["encrypt"])),
        vec![json!({ "kty": "oct", "k": "c2VjcmV0", "kid": "first" })],
        Vec::new(),
    ] {
        publish([with("key_ops", json!(["verify"])), vec![Key::new("next").jwk]].concat()).await;
        assert_eq!(ending(&site, &login), None);
        publish(left).await;
        assert!(ending(&site, &login).unwrap().contains("has ended"));
        assert_eq!(site.log_in(json!({})).await.unwrap_err().code, 1045);
    }
    assert!(site.logins.providers().failure(ID).unwrap().contains("no public key"));
}

#[tokio::test]
async fn a_session_has_a_longest_time() {
    let site = Site::start(&[]).await;
    for (property, seconds) in [("", 86_400), ("90", 90)] {
        site.alter(&[("quorate.session_seconds", property)]);
        let login = site.log_in(json!({ "exp": 1e11 })).await.unwrap();
        assert_eq!(login.until_us, Some((NOW + seconds) * 1_000_000));
        let mut over = login;
        over.until_us = Some(NOW * 1_000_000);
        assert!(ending(&site, &over).unwrap().contains("quorate.session_seconds"));
    }
}

#[tokio::test]
async fn the_session_of_a_login_ends_when_its_token_no_longer_counts() {
    let site = Site::start(&[]).await;
    let login = site.log_in(json!({})).await.unwrap();
    assert_eq!(ending(&site, &login), None);
    site.alter(&[("groups_field", "roles")]);
    assert!(ending(&site, &login).unwrap().contains("other groups"));
}
