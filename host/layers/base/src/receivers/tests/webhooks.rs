//! Signatures in both directions.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::HeaderValue;
use sha2::{Digest, Sha256};

use super::*;

const EVENT: &str = r#"{"data":{"id":"ch_1"},"id":"evt_1","pending_webhooks":2}"#;

/// Computes an HMAC by its definition, for a key of up to 64 bytes.
fn hmac_sha256(key: &[u8], text: &str) -> Vec<u8> {
    let padded = |pad: u8| Vec::from_iter((0..64).map(|at: usize| key.get(at).unwrap_or(&0) ^ pad));
    let inner = Sha256::new().chain_update(padded(0x36)).chain_update(text).finalize();
    Sha256::new().chain_update(padded(0x5c)).chain_update(inner).finalize().to_vec()
}

/// Returns the headers with which a provider sends a body. Wrong signatures come first.
fn signed(scheme: &str, secret: &str, id: &str, seconds: i64, body: &str) -> HeaderMap {
    let pairs = match scheme {
        "standard" => {
            let key = STANDARD.decode(&secret["whsec_".len()..]).unwrap();
            let signature = STANDARD.encode(hmac_sha256(&key, &format!("{id}.{seconds}.{body}")));
            vec![
                ("webhook-id", id.to_owned()),
                ("webhook-timestamp", seconds.to_string()),
                ("webhook-signature", format!("v1a,AAAA v1,AAAA v1,{signature}")),
            ]
        }
        "stripe" => {
            let signature =
                hex::encode(hmac_sha256(secret.as_bytes(), &format!("{seconds}.{body}")));
            vec![("stripe-signature", format!("t={seconds},v1=00,v1={signature},v0=00"))]
        }
        _ => {
            let signature = hex::encode(hmac_sha256(secret.as_bytes(), body));
            vec![
                ("x-github-delivery", id.to_owned()),
                ("x-hub-signature-256", format!("sha256={signature}")),
            ]
        }
    };
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        headers.insert(name, HeaderValue::try_from(value).unwrap());
    }
    headers
}

/// Verifies a webhook for a receiver that has both secrets.
fn verify(scheme: &str, headers: &HeaderMap, body: &str) -> Result<[u8; 32], Unverified> {
    let lines = format!(
        "signature = {scheme}\nsignature_secret = {OLD_SECRET}\nsignature_secret = {NEW_SECRET}"
    );
    receiver(&lines).verify(headers, body.as_bytes(), NOW_US)
}

#[test]
fn each_secret_signs_a_request() {
    let receiver =
        receiver(&format!("url = http://127.0.0.1\nsecret = {OLD_SECRET}, {NEW_SECRET}"));
    let headers = attempt(&receiver, post("")).unwrap().headers;
    assert_eq!(headers["webhook-id"], "key-1");
    assert_eq!(headers["webhook-timestamp"], "1767225600");
    // Python's `hmac` has computed these.
    let wanted = "v1,I/NF/zEv9MC7bpWlHSEf3fVYIr9Ndc3BiQ/3UgmNq+o= v1,DxQEjP9NZT2j8tStASkbHXfMx06rnxQCSyQTSlyKtUo=";
    assert_eq!(headers["webhook-signature"], wanted);
}

#[test]
fn a_webhook_needs_a_signature_of_its_bytes_by_a_listed_secret() {
    let stranger = format!("whsec_{}", "B".repeat(32));
    for scheme in ["standard", "stripe", "github"] {
        let by = |secret: &str| signed(scheme, secret, "msg_1", NOW_SECONDS, EVENT);
        assert!(verify(scheme, &by(OLD_SECRET), EVENT).is_ok(), "{scheme}");
        assert!(verify(scheme, &by(NEW_SECRET), EVENT).is_ok(), "{scheme}");
        assert_eq!(verify(scheme, &by(&stranger), EVENT), Err(Unverified::Signature));
        assert_eq!(
            verify(scheme, &by(OLD_SECRET), &format!("{EVENT} ")),
            Err(Unverified::Signature)
        );
        assert!(matches!(verify(scheme, &HeaderMap::new(), EVENT), Err(Unverified::Header(_))));
    }
}

#[test]
fn the_secret_of_requests_verifies_no_webhook() {
    let outgoing = format!("url = http://127.0.0.1\nsecret = {OLD_SECRET}");
    let both =
        receiver(&format!("{outgoing}\nsignature = standard\nsignature_secret = {NEW_SECRET}"));
    let Attempt { headers, body, .. } = attempt(&both, post("")).unwrap();
    assert_eq!(both.verify(&headers, &body, NOW_US), Err(Unverified::Signature));
    assert_eq!(receiver(&outgoing).verify(&headers, &body, NOW_US), Err(Unverified::NoScheme));
}

#[test]
fn a_signed_time_may_be_off_by_five_minutes() {
    for scheme in ["standard", "stripe"] {
        let error_at = |seconds: i64| {
            verify(scheme, &signed(scheme, OLD_SECRET, "msg_1", seconds, EVENT), EVENT).err()
        };
        for seconds in [NOW_SECONDS - 300, NOW_SECONDS + 300] {
            assert_eq!(error_at(seconds), None);
        }
        for seconds in [NOW_SECONDS - 301, NOW_SECONDS + 301, i64::MIN] {
            assert_eq!(error_at(seconds), Some(Unverified::Time));
        }
    }
}

#[test]
fn a_repeated_event_keeps_its_id_and_another_event_has_another() {
    let (resent, other) = (EVENT.replace(":2", ":1"), EVENT.replace("evt_1", "evt_2"));
    for (scheme, first_text, repetition, next) in [
        ("standard", "id:msg_1".to_owned(), ("msg_1", resent.as_str()), ("msg_2", EVENT)),
        ("stripe", "id:evt_1".to_owned(), ("", resent.as_str()), ("", other.as_str())),
        ("github", format!("body:{EVENT}"), ("msg_2", EVENT), ("msg_1", other.as_str())),
    ] {
        let id_of = |secret: &str, seconds: i64, (id, body): (&str, &str)| {
            verify(scheme, &signed(scheme, secret, id, seconds, body), body).unwrap()
        };
        let first = id_of(OLD_SECRET, NOW_SECONDS - 60, ("msg_1", EVENT));
        assert_eq!(first.to_vec(), Sha256::digest(first_text).to_vec(), "{scheme}");
        assert_eq!(id_of(NEW_SECRET, NOW_SECONDS, repetition), first, "{scheme}");
        assert_ne!(id_of(OLD_SECRET, NOW_SECONDS, next), first, "{scheme}");
    }
}

#[test]
fn the_end_of_a_signed_body_is_no_webhook_of_its_own() {
    let mut headers =
        signed("standard", OLD_SECRET, "msg_1", NOW_SECONDS, &format!("a.{NOW_SECONDS}.b"));
    headers.insert("webhook-id", HeaderValue::try_from(format!("msg_1.{NOW_SECONDS}.a")).unwrap());
    assert_eq!(verify("standard", &headers, "b"), Err(Unverified::Header("webhook-id")));
}
