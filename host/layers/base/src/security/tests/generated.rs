//! Tests of the certificates that a frontend issues for itself, and of the join secret.

use super::*;

/// Returns the TLS of a closed frontend whose data directory has a CA.
fn closed(meta_dir: &Path, authority: &issue::Issued) -> Arc<Tls> {
    let dir = meta_dir.join(crate::config::SECRETS_FOLDER);
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join(CA), &authority.certificate).unwrap();
    fs::write(dir.join(CA_KEY), &authority.key).unwrap();
    tls(&[("insecure", "false"), ("meta_dir", meta_dir.to_str().unwrap())]).unwrap()
}

#[tokio::test]
async fn a_frontend_renews_its_certificate_each_day_and_others_accept_it() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), issue::authority("Own", 999).unwrap());
    let [one, other] = ["one", "other"].map(|name| closed(&dir.path().join(name), &authority));
    let chain = || one.current.load_full().unwrap().node_chain.clone();
    one.reload_on(7);
    let first = chain();
    one.reload_on(7);
    assert_eq!(chain(), first);

    one.reload_on(8);
    assert_ne!(chain(), first);
    assert!(one.status().expires.unwrap() - now() > RENEWAL_TIME.as_secs().cast_signed());
    let (called, accepted) = call_at(HOST, &one, &other).await;
    assert!(called.unwrap().is_encrypted() && accepted.unwrap().1.unwrap().names(HOST));
}

#[tokio::test]
async fn a_frontend_without_its_ca_notices_the_calls_of_a_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let member = closed(dir.path(), &issue::authority("Own", 999).unwrap());
    let empty = tls(&[("insecure", "false")]).unwrap();
    assert!(!empty.was_called_in_vain());
    assert!(call_at(HOST, &member, &empty).await.0.is_err());
    assert!(empty.was_called_in_vain());
}

#[test]
fn an_operator_is_never_told_to_delete_a_ca_that_the_frontend_has_not_made() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), issue::authority("Own", 999).unwrap());
    fs::write(dir.path().join(CA), &authority.certificate).unwrap();
    fs::write(dir.path().join(CA_KEY), &authority.key[..authority.key.len() / 2]).unwrap();

    let refusal = tls(&[("tls_dir", dir.path().to_str().unwrap())]).err().unwrap().to_string();
    assert!(refusal.contains("where you keep your CA") && !refusal.contains("delete"), "{refusal}");
}

#[test]
fn a_join_secret_knows_itself_and_its_own_tokens() {
    let [own, other] = [secret(), secret()].map(|text| JoinSecret::parse(&text).unwrap());
    let token = own.new_token().unwrap();
    assert_eq!(own.judge(own.text()), Some(JoinProof::Secret));
    assert_eq!(own.judge(&token), Some(JoinProof::Token));
    assert_eq!(helper_id_of_token(&token), own.helper_id().ok().as_deref());
    for wrong in ["", other.text(), &other.new_token().unwrap(), &token[..token.len() - 1]] {
        assert_eq!(own.judge(wrong), None, "{wrong}");
    }
    assert!(JoinSecret::parse("short").is_err());
}
