//! The OpenID Connect provider of `tests/stubs/provider`, whose head lists its clients and users.

use std::process::Command;

use serde_json::Value;

use crate::{Ended, Server, eventually, free_ports, set_up};

/// A provider that runs until this is dropped.
pub struct Provider {
    _server: Server,
    /// The URL of the provider, which is also the issuer of its tokens.
    pub issuer: String,
    /// The URL of the page to which customers return.
    page: String,
}

impl Provider {
    /// Installs the provider if it is missing, and starts it. It sends browsers back to the pages at
    /// these URLs only.
    ///
    /// # Panics
    /// If it cannot be installed or does not start.
    pub fn start(pages: &[String]) -> Self {
        let script = set_up("provider");
        let [port] = free_ports();
        let mut node = Command::new(set_up("node"));
        node.arg(script).arg(port.to_string()).args(pages);
        let server = Server::start(&mut node).expect("Node.js is installed");
        let page = pages.first().cloned().unwrap_or_default();
        let provider = Self { _server: server, issuer: format!("http://127.0.0.1:{port}"), page };
        eventually("the provider answers", || provider.call("/test/fetches", &[]));
        provider
    }

    /// Returns a new token of a program.
    ///
    /// # Panics
    /// If the provider gives none.
    pub fn token(&self, client: &str) -> String {
        let login = format!("{client}:secret-of-{client}");
        let answer = self.call("/token", &["-u", &login, "-d", "grant_type=client_credentials"]);
        let answer: Option<Value> = answer.and_then(|text| serde_json::from_str(&text).ok());
        let token = answer.as_ref().and_then(|answer| answer["access_token"].as_str());
        token.expect("the provider knows the client").to_owned()
    }

    /// Registers a customer, and returns its ID token.
    pub fn sign_up(&self, email: &str) -> String {
        self.authorize("create", email)
    }

    /// Returns a new ID token of a customer.
    pub fn sign_in(&self, email: &str) -> String {
        self.authorize("login", email)
    }

    /// Gives a customer another address.
    ///
    /// # Panics
    /// If no customer has the old one.
    pub fn change_email(&self, old: &str, new: &str) {
        let fields = format!("old={old}&new={new}");
        self.call("/test/email", &["-d", &fields]).expect("the provider knows the customer");
    }

    /// Takes the steps of a browser in the authorization code flow.
    fn authorize(&self, prompt: &str, email: &str) -> String {
        // These values are the example of RFC 7636.
        const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
        const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

        let jar = tempfile::NamedTempFile::new().expect("a test may create files");
        let jar = jar.path().to_str().expect("temporary paths are text");
        let redirect_of = |url: &str, more: &[&str]| {
            let options = ["-b", jar, "-c", jar, "-o", "/dev/null", "-w", "%{redirect_url}"];
            let path = url.strip_prefix(&self.issuer).unwrap_or(url);
            self.call(path, &[&options[..], more].concat()).expect("the provider redirects")
        };
        let client = format!("client_id=shop&redirect_uri={}", self.page);
        let start = format!(
            "/auth?{client}&response_type=code&scope=openid+email+profile&prompt={prompt}\
             &code_challenge_method=S256&code_challenge={CHALLENGE}"
        );
        let form = redirect_of(&start, &[]);
        let resumed = redirect_of(&form, &["-d", &format!("email={email}&password=secret")]);
        let back = redirect_of(&resumed, &[]);

        let code = back.split(['?', '&']).find(|field| field.starts_with("code="));
        let code = code.expect("the page gets a code");
        let grant =
            format!("{client}&grant_type=authorization_code&{code}&code_verifier={VERIFIER}");
        let answer = self.call("/token", &["-d", &grant]).expect("the provider takes the code");
        let answer: Value = serde_json::from_str(&answer).expect("the answer is JSON");
        answer["id_token"].as_str().expect("the answer has an ID token").to_owned()
    }

    /// Makes the provider sign with a new key, and withdraw the old one.
    ///
    /// # Panics
    /// If the provider does not answer.
    pub fn replace_key(&self) {
        self.call("/test/rotate", &["-X", "POST"]).expect("the provider answers");
    }

    /// Returns how often the provider was asked for its keys.
    ///
    /// # Panics
    /// If the provider does not answer.
    pub fn fetches(&self) -> u64 {
        let count = self.call("/test/fetches", &[]).and_then(|count| count.parse().ok());
        count.expect("the provider answers")
    }

    fn call(&self, path: &str, arguments: &[&str]) -> Option<String> {
        let mut curl = Command::new("curl");
        curl.args(["-sf", "--noproxy", "*"]).args(arguments).arg(format!("{}{path}", self.issuer));
        let ended = Ended::of(&mut curl);
        (ended.code == Some(0)).then_some(ended.out)
    }
}
