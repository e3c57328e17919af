//! Changed files meet the checks that frontends and clients will make.

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, GeneralSubtree, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, NameConstraints, date_time_ymd,
};
use tokio_util::task::AbortOnDropHandle;

use super::*;
use crate::security::issue::{Issued, authority};

type Change = fn(&mut CertificateParams);

/// Issues a certificate for [`HOST`], which is good for everything unless `change` spoils it.
fn issued(ca: &Issued, change: Change) -> Issued {
    let mut parameters = CertificateParams::new([HOST.to_owned()]).unwrap();
    parameters.extended_key_usages = vec![ServerAuth, ClientAuth];
    change(&mut parameters);
    let issuer = Issuer::from_ca_cert_pem(&ca.certificate, KeyPair::from_pem(&ca.key).unwrap());
    let key = KeyPair::generate().unwrap();
    let certificate = parameters.signed_by(&key, &issuer.unwrap()).unwrap().pem();
    Issued { certificate, key: key.serialize_pem() }
}

fn as_intermediate(parameters: &mut CertificateParams) {
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    parameters.distinguished_name.push(DnType::CommonName, "intermediate");
    parameters.subject_alt_names.clear();
}

/// Issues a certificate through an intermediate one. Returns it with and without that one.
fn chained(ca: &Issued, intermediate: Change) -> [Issued; 2] {
    let intermediate = issued(ca, intermediate);
    let alone = issued(&intermediate, |_| {});
    let certificate = format!("{}{}", alone.certificate, intermediate.certificate);
    [Issued { certificate, key: alone.key.clone() }, alone]
}

fn put(made: &Certificates, name: &str, own: &Issued) {
    made.write(&format!("{name}.crt"), &own.certificate);
    made.write(&format!("{name}.key"), &own.key);
}

/// Reads changed files. Returns the reason why they are not used, or an empty text.
async fn reloaded(tls: &Tls) -> String {
    let digest = || tls.current.load_full().unwrap().digest;
    let before = digest();
    tls.reload();
    tls.settle_pending().await;
    let problem = tls.status().problem;
    assert_eq!(problem.is_some(), digest() == before, "{problem:?}");
    problem.unwrap_or_default()
}

#[tokio::test]
async fn a_certificate_that_frontends_would_refuse_is_found_at_a_start_and_at_a_reload() {
    let made = Certificates::new();
    let (running, ca) = (made.tls(""), &made.ca);
    let [whole, alone] = chained(ca, as_intermediate);
    let [constrained, _] = chained(ca, |it| {
        as_intermediate(it);
        let excluded_subtrees = vec![GeneralSubtree::IpAddress("127.0.0.0/8".parse().unwrap())];
        let permitted_subtrees = Vec::new();
        it.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees });
    });
    let (surely, probably) = (TlsEffect::Isolated, TlsEffect::ProbablyIsolated);
    for (own, reason, effect) in [
        (issued(ca, |it| it.extended_key_usages = vec![ServerAuth]), "clientAuth", surely),
        (issued(ca, |it| it.extended_key_usages = vec![ClientAuth]), "serverAuth", surely),
        (issued(ca, |it| it.not_before = date_time_ymd(4000, 1, 1)), "not valid yet", probably),
        (issued(&authority("Test CA", 1).unwrap(), |_| {}), "issuer is not known", probably),
        (alone, "append the intermediate", probably),
        (constrained, "NameConstraint", surely),
    ] {
        put(&made, "node", &own);
        let problem = reloaded(&running).await;
        assert!(problem.contains("node.crt") && problem.contains(reason), "{reason}: {problem}");
        assert_eq!(made.tls("").faults()[0].effect, effect, "{reason}");
        assert_eq!(made.tls("prefer").faults()[0].effect, TlsEffect::Doubtful, "{reason}");
    }
    put(&made, "node", &whole);
    assert_eq!(reloaded(&running).await, "");
    assert!(running.faults().is_empty());
}

#[tokio::test]
async fn a_fault_that_the_files_in_use_have_too_does_not_stop_a_renewal() {
    let made = Certificates::new();
    let for_servers = || issued(&made.ca, |it| it.extended_key_usages = vec![ServerAuth]);
    put(&made, "node", &for_servers());
    put(&made, "server", &issued(&made.ca, |it| it.not_after = date_time_ymd(2001, 1, 1)));
    let running = made.tls("");
    put(&made, "node", &for_servers());
    assert_eq!(reloaded(&running).await, "");
}

#[tokio::test]
async fn files_that_clients_would_refuse_are_not_used() {
    let (made, public) = (Certificates::new(), authority("Public CA", 1).unwrap());
    let running = made.tls("");
    let [whole, alone] = chained(&public, as_intermediate);
    put(&made, "server", &whole);
    assert_eq!(reloaded(&running).await, "");
    assert!(running.faults().is_empty(), "the CA of clients need not be known here");

    let (ca, elsewhere) = (&made.ca, ["other.example".to_owned()]);
    let without_host = issued(ca, |it| {
        it.subject_alt_names = CertificateParams::new(["x".to_owned()]).unwrap().subject_alt_names;
    });
    for (own, reason) in [
        (alone, "append the intermediate"),
        (issued(ca, |it| it.extended_key_usages = vec![ClientAuth]), "lacks serverAuth"),
        (issued(ca, |it| it.not_before = date_time_ymd(4000, 1, 1)), "not valid yet"),
        (issued(ca, |it| it.key_usages = vec![KeyUsagePurpose::CrlSign]), "digitalSignature"),
        (without_host, "is not for 127.0.0.1"),
    ] {
        put(&made, "server", &own);
        let problem = reloaded(&running).await;
        assert!(problem.contains("server.crt") && problem.contains(reason), "{reason}: {problem}");
    }

    put(&made, "server", &ca.issue_for_frontend(&elsewhere, 1).unwrap());
    made.write("client-ca.crt", &ca.issue_for_user("jack", 1).unwrap().certificate);
    assert!(reloaded(&running).await.contains("client-ca.crt has no certificate of a CA"));
    made.write("client-ca.crt", &public.certificate);
    assert_eq!(reloaded(&running).await, "");
}

#[tokio::test]
async fn a_certificate_that_only_some_clients_would_refuse_is_used_with_a_warning() {
    let (made, public) = (Certificates::new(), authority("Public CA", 1).unwrap());
    let of_other_ca = issued(&authority("Other CA", 1).unwrap(), |_| {});
    let marked_as_ca = issued(&made.ca, |it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained));
    for own in [of_other_ca, marked_as_ca] {
        put(&made, "server", &chained(&public, as_intermediate)[0]);
        let running = made.tls("");
        put(&made, "server", &own);
        assert_eq!(reloaded(&running).await, "");
        assert_eq!(running.faults()[0].effect, TlsEffect::Doubtful);
    }
}

#[tokio::test]
async fn a_renewal_keeps_the_names_in_http_hosts() {
    let made = Certificates::new();
    put(&made, "node", &made.ca.issue_for_frontend(&["catalog".to_owned()], 1).unwrap());
    let dir = made.dir.path().to_str().unwrap();
    let running = tls(&[("tls_dir", dir), ("http_hosts", "catalog;other")]).unwrap();
    made.renew(1);
    assert!(reloaded(&running).await.contains("node.crt is not for catalog,"));
}

/// A frontend that answers at its port for other frontends.
struct Member {
    made: Certificates,
    tls: Arc<Tls>,
    address: Address,
    peers: Option<Arc<PeerList>>,
    _serving: AbortOnDropHandle<()>,
}

impl Member {
    async fn start(made: Certificates) -> Self {
        let (tls, listener) = (made.tls(""), TcpListener::bind((HOST, 0)).await.unwrap());
        let address =
            Address { host: HOST.to_owned(), port: listener.local_addr().unwrap().port() };
        let own = Arc::clone(&tls);
        let serving = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // Only the caller's view of the handshake counts here.
                if own.answers_handshakes(Port::EditLog) {
                    let _ = own.accept(Port::EditLog, stream).await;
                }
            }
        });
        Self { made, tls, address, peers: None, _serving: AbortOnDropHandle::new(serving) }
    }

    async fn pair(made: [Certificates; 2]) -> [Self; 2] {
        let [one, other] = made;
        let mut pair = [Self::start(one).await, Self::start(other).await];
        for at in 0..2 {
            let other = pair[1 - at].address.clone();
            let peers: Arc<PeerList> = Arc::new(move || vec![other.clone()]);
            pair[at].tls.consult(pair[at].peers.insert(peers));
        }
        pair
    }

    async fn reaches(&self, other: &Self) -> bool {
        self.tls.connect(&other.address).await.is_ok_and(|stream| stream.is_encrypted())
    }
}

#[tokio::test]
async fn a_ca_is_replaced_in_three_steps_and_none_can_be_left_out() {
    let (old, new) = (authority("Old CA", 1).unwrap(), authority("New CA", 1).unwrap());
    let of_old_ca = || {
        let made = Certificates::new();
        made.write("ca.crt", &old.certificate);
        put(&made, "node", &issued(&old, |_| {}));
        made
    };
    let [one, other] = Member::pair([of_old_ca(), of_old_ca()]).await;
    let both = format!("{}{}", old.certificate, new.certificate);
    let objection = format!("do not fit those of the frontend at {}", other.address);

    one.made.write("ca.crt", &both);
    assert_eq!(reloaded(&one.tls).await, "");
    put(&one.made, "node", &issued(&new, |_| {}));
    assert!(reloaded(&one.tls).await.contains(&objection), "the other lacks the new CA");
    other.made.write("ca.crt", &both);
    assert_eq!([reloaded(&other.tls).await, reloaded(&one.tls).await], ["", ""]);

    one.made.write("ca.crt", &new.certificate);
    assert!(reloaded(&one.tls).await.contains(&objection), "the other has its old certificate");
    assert!(one.reaches(&other).await && other.reaches(&one).await);
    put(&other.made, "node", &issued(&new, |_| {}));
    assert_eq!([reloaded(&other.tls).await, reloaded(&one.tls).await], ["", ""]);
    assert!(one.reaches(&other).await && other.reaches(&one).await);
}

#[tokio::test]
async fn a_new_secret_is_used_once_all_running_frontends_have_it() {
    let (old, new) = (secret(), secret());
    let [one, other] = Member::pair([(); 2].map(|()| Certificates::of_secret(&old))).await;
    one.made.write("cluster.secret", &new);
    assert!(reloaded(&one.tls).await.contains("do not fit"));
    assert!(one.reaches(&other).await && other.reaches(&one).await);
    let early = Certificates::of_secret(&new).tls("");
    assert!(early.connect(&one.address).await.is_err(), "pending files give no access");

    other.made.write("cluster.secret", &new);
    assert_eq!([reloaded(&other.tls).await, reloaded(&one.tls).await], ["", ""]);
    assert!(one.reaches(&other).await && other.reaches(&one).await);

    drop(other);
    tokio::task::yield_now().await;
    let next = secret();
    one.made.write("cluster.secret", &next);
    assert!(reloaded(&one.tls).await.contains("no other frontend answers"));
    one.made.write("cluster.secret", &format!("{new}\n{next}"));
    assert_eq!(reloaded(&one.tls).await, "", "a frontend that is down still has one of them");
}

#[tokio::test]
async fn a_file_that_makes_tls_required_waits_for_the_other_frontends() {
    let without_ca = || {
        let made = Certificates::new();
        fs::remove_file(made.dir.path().join("ca.crt")).unwrap();
        made
    };
    let ([one, other], secret) = (Member::pair([without_ca(), without_ca()]).await, secret());
    one.made.write("cluster.secret", &secret);
    assert!(reloaded(&one.tls).await.contains("do not fit"));
    assert_eq!(one.tls.mode(Port::EditLog), TlsMode::Off);

    other.made.write("cluster.secret", &secret);
    assert_eq!([reloaded(&other.tls).await, reloaded(&one.tls).await], ["", ""]);
    assert!(one.reaches(&other).await);
}
