//! Webhooks that come in, signed by the libraries of their providers.

use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Command;

use quorate_tests::{Cluster, Ended, Frontend, eventually, modules, set_up};
use quorate_wire::outbound::BODY_BYTES_MAX;
use tempfile::TempDir;

use crate::applications::{publish_as, user_of};

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const NEW_SECRET: &str = "whsec_C2FVsBQIhrscChlQIMV5b5sSYspob7oD";
const HOOK: &str = "shop/hooks/payments";
const SIGNER: &str = include_str!("../typescript/sign-webhook.mjs");

/// The provider `payments` of the shop.
struct Provider {
    dir: TempDir,
    /// The shop's charges go here, and get no answer.
    listener: TcpListener,
    scheme: &'static str,
    node: PathBuf,
    packages: PathBuf,
}

#[derive(Clone)]
struct Post {
    headers: Vec<String>,
    body: Vec<u8>,
}

impl Provider {
    fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let (node, packages) = (set_up("node"), set_up("typescript"));
        let provider = Self { dir: crate::folder(), listener, scheme: "standard", node, packages };
        provider.list(&[SECRET]);
        provider
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Replaces the file of receivers in one step. The shop has no hook for `mail`.
    fn list(&self, secrets: &[&str]) {
        let address = self.listener.local_addr().expect("the port is open");
        let mut section = format!("url = http://{address}\nmodules = shop\n");
        section += &format!("signature = {}\n", self.scheme);
        section.extend(secrets.iter().map(|secret| format!("signature_secret = {secret}\n")));
        let text = format!("[payments]\n{section}[mail]\n{section}");
        fs::write(self.path("next"), text).expect("a test may write files");
        fs::rename(self.path("next"), self.path("receivers")).expect("a test may rename files");
    }

    fn start_shop(&self, size: usize) -> Cluster {
        let cluster = Cluster::start_prepared(self.dir.path(), size, None, |_, frontend| {
            frontend.configure("receivers_file", self.path("receivers").display());
        });
        publish_as(&cluster.frontends[0], modules::SHOP, "shop@1.0.0");
        cluster
    }

    fn sign_bytes(&self, secret: &str, id: &str, age_seconds: u32, body: &[u8]) -> Post {
        fs::write(self.path("body"), body).expect("a test may write files");
        let mut node = Command::new(&self.node);
        node.current_dir(&self.packages).args(["--input-type=module", "--eval", SIGNER]);
        node.args([self.scheme, secret, id, &age_seconds.to_string()]).arg(self.path("body"));
        let headers = Ended::of(&mut node).expect(0, &[]).lines().map(str::to_owned).collect();
        Post { headers, body: body.to_vec() }
    }

    /// Signs the dispute of an order. The shop knows neither `id` nor `fee`.
    fn dispute(&self, order: usize, secret: &str, age_seconds: u32) -> Post {
        let id = format!("evt_{order}");
        let body = format!(
            "{{\"id\": \"{id}\",\r\n\"type\": \"dispute\", \"order\": {order}, \
             \"fee\": {{\"€\": 1.50e1}}}}\n"
        );
        self.sign_bytes(secret, &id, age_seconds, body.as_bytes())
    }

    /// Posts to a path below `/modules`, with TLS if the frontend has a CA. Returns the status and
    /// the body of the answer.
    fn post(&self, frontend: &Frontend, path: &str, post: &Post) -> (u16, String) {
        fs::write(self.path("body"), &post.body).expect("a test may write files");
        let mut curl = Command::new("curl");
        curl.current_dir(self.dir.path()).args(["-sS", "--noproxy", "*", "--max-time", "60"]);
        curl.args(["--data-binary", "@body", "--write-out", "\n%{http_code}"]);
        for header in &post.headers {
            curl.arg("--header").arg(header);
        }
        let (ca_file, mut scheme) = (frontend.secret_file("ca.crt"), "http");
        if ca_file.exists() {
            curl.arg("--cacert").arg(ca_file);
            scheme = "https";
        }
        curl.arg(format!("{scheme}://127.0.0.1:{}/modules/{path}", frontend.rest_port()));

        let printed = Ended::of(&mut curl).expect(0, &[]);
        let (body, status) = printed.rsplit_once('\n').expect("the status has a line");
        (status.parse().expect("the status is a number"), body.to_owned())
    }

    fn status(&self, frontend: &Frontend, post: &Post) -> u16 {
        self.post(frontend, HOOK, post).0
    }

    fn repeat_until(&self, status: u16, frontend: &Frontend, post: &Post) {
        eventually(&format!("the webhook gets status {status}"), || {
            (self.status(frontend, post) == status).then_some(())
        });
    }
}

fn buy(frontend: &Frontend, order: usize) {
    frontend.mariadb().ok(&format!("SET module = 'shop'; CALL buy({order}, 500)"));
}

/// Returns the number of times that the hook has taken effect for an order.
fn disputes(frontend: &Frontend, order: usize) -> u32 {
    let query = format!("SET module = 'shop'; SELECT disputes FROM shop.orders WHERE id = {order}");
    frontend.mariadb().ok(&query).column("disputes")[0].parse().expect("it is a number")
}

#[test]
fn a_webhook_of_each_provider_runs_once_unless_it_is_changed_or_old() {
    let mut provider = Provider::new();
    let cluster = provider.start_shop(1);
    let frontend = &cluster.frontends[0];
    for (order, scheme) in ["standard", "stripe", "github"].into_iter().enumerate() {
        provider.scheme = scheme;
        provider.list(&[SECRET]);

        // The hook fails without the order, so the provider has to repeat the webhook.
        let first = provider.dispute(order, SECRET, 60);
        provider.repeat_until(500, frontend, &first);
        buy(frontend, order);
        let mut changed = first.clone();
        *changed.body.last_mut().expect("it has a body") = b' ';
        assert_eq!(provider.status(frontend, &changed), 401, "{scheme}");
        assert_eq!(disputes(frontend, order), 0, "{scheme}");

        assert_eq!(provider.status(frontend, &first), 200, "{scheme}");
        assert_eq!(provider.status(frontend, &provider.dispute(order, SECRET, 0)), 200, "{scheme}");
        let old = provider.status(frontend, &provider.dispute(order, SECRET, 600));
        assert_eq!(old, if scheme == "github" { 200 } else { 401 }, "only GitHub signs no time");
        assert_eq!(disputes(frontend, order), 1, "{scheme}");
    }
}

#[test]
fn a_hook_gets_raw_bytes_within_the_limits_and_other_modules_keep_the_path() {
    let provider = Provider::new();
    let cluster = provider.start_shop(1);
    let frontend = &cluster.frontends[0];

    // The hook's own parser finds the invalid byte, so the host has verified and kept it.
    let invalid = provider.sign_bytes(SECRET, "invalid", 0, b"{\"name\": \"\xff\"}");
    let (status, text) = provider.post(frontend, HOOK, &invalid);
    assert!(status == 500 && text.contains("invalid unicode"), "{status} {text}");

    for (bytes, status) in [(BODY_BYTES_MAX, 200), (BODY_BYTES_MAX + 1, 413)] {
        let body = " ".repeat(bytes - 2) + "{}";
        let large = provider.sign_bytes(SECRET, "large", 0, body.as_bytes());
        assert_eq!(provider.status(frontend, &large), status, "{bytes}");
    }

    let dispute = provider.dispute(1, SECRET, 0);
    assert_eq!(provider.post(frontend, "catalog/hooks/payments", &dispute).0, 404);

    buy(frontend, 1);
    let keep_free = |bytes: &str| {
        let set = format!("ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '{bytes}')");
        frontend.mariadb().ok(&set);
    };
    keep_free("1000000000000000");
    eventually("the disk is full", || frontend.log().contains("writes are refused").then_some(()));
    assert_eq!((provider.status(frontend, &dispute), disputes(frontend, 1)), (503, 0));
    keep_free("");
    provider.repeat_until(200, frontend, &dispute);
}

#[test]
fn a_webhook_runs_once_at_any_frontend_through_a_failover_and_waits_for_a_leader() {
    let provider = Provider::new();
    let mut cluster = provider.start_shop(3);
    let [leader, one, other] = cluster.leader_and_followers();
    buy(&cluster.frontends[one], 1);
    assert_eq!(provider.status(&cluster.frontends[one], &provider.dispute(1, SECRET, 60)), 200);

    cluster.frontends[leader].kill();
    provider.repeat_until(200, &cluster.frontends[other], &provider.dispute(1, SECRET, 0));
    assert_eq!(disputes(&cluster.frontends[other], 1), 1);

    cluster.frontends[one].kill();
    provider.repeat_until(503, &cluster.frontends[other], &provider.dispute(2, SECRET, 0));
}

#[test]
fn in_a_closed_cluster_only_a_listed_secret_reaches_a_hook_and_strangers_learn_nothing() {
    let provider = Provider::new();
    let mut frontend = Frontend::new(&provider.path("fe1"), None, None);
    frontend.write_conf("");
    frontend.configure("receivers_file", provider.path("receivers").display());
    frontend.configure("sys_log_dir", provider.path("logs").display());
    frontend.start();
    frontend.take_password();
    frontend.wait_ready();
    assert!(frontend.secret_file("ca.crt").exists(), "the provider uses TLS");
    publish_as(&frontend, modules::SHOP, "shop@1.0.0");
    buy(&frontend, 1);

    let (old, new) = (provider.dispute(1, SECRET, 0), provider.dispute(1, NEW_SECRET, 0));
    let refusal = provider.post(&frontend, HOOK, &new);
    assert_eq!(refusal.0, 401);
    for path in [HOOK, "shop/hooks/mail", "shop/hooks/none", "none/hooks/payments"] {
        assert_eq!(provider.post(&frontend, path, &new), refusal, "{path}");
    }
    assert_eq!(provider.post(&frontend, "catalog/hooks/payments", &old), refusal, "not listed");
    assert_eq!(provider.post(&frontend, "shop/hooks/mail", &old).0, 404);
    assert_eq!(provider.status(&frontend, &old), 200);

    let log = |name: &str| fs::read_to_string(provider.path("logs").join(name)).unwrap_or_default();
    let audit = eventually("the audit log has the delivery", || {
        Some(log("fe.audit.log")).filter(|text| text.contains("Stmt=POST /modules/shop/hooks/pay"))
    });
    assert_eq!(audit.matches("Stmt=POST /modules/").count(), 2, "only verified webhooks: {audit}");
    let warnings = eventually("the operator learns the reason", || {
        Some(log("fe.log").matches("[payments]: the signature is wrong").count())
            .filter(|it| *it > 0)
    });
    assert_eq!(warnings, 1);

    provider.list(&[SECRET, NEW_SECRET]);
    provider.repeat_until(200, &frontend, &new);
    assert_eq!(provider.status(&frontend, &old), 200);
    provider.list(&[NEW_SECRET]);
    provider.repeat_until(401, &frontend, &old);
    assert_eq!((provider.status(&frontend, &new), disputes(&frontend, 1)), (200, 1));

    let login = format!("Authorization: {}", user_of(&frontend.mariadb(), "ann", "shop"));
    for (path, body) in [
        (HOOK, r#"{"type": "dispute", "order": 1}"#),
        ("shop/payment_event", "{}"),
        ("shop/batch.json", r#"{"calls": [{"call": "payment_event"}]}"#),
    ] {
        let call = Post { headers: vec![login.clone()], body: body.into() };
        let (_, text) = provider.post(&frontend, path, &call);
        assert!(text.contains("NOT_FOUND"), "{path}: {text}");
    }
    frontend.mariadb().error("SET module = 'shop'; CALL payment_event()", "there is no call");
    assert_eq!(disputes(&frontend, 1), 1);
}
