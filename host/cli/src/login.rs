//! The login of commands that call a frontend.
//!
//! Passwords and tokens come from files, the environment or the terminal, and never from arguments,
//! which every user of the machine can read.

use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::{ArgMatches, Args};
use quorate::config::secrets::shown_path;
use quorate_refusal::is_error;
use quorate_wire::errors;
use rustls::ClientConfig;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Request, Status};

use super::client::with_hint;
use super::{Exit, prompt};

/// The user of commands that name none.
const ROOT: &str = "root";
/// The environment variables with a password and with a token.
pub const PASSWORD: &str = "QUORATE_PASSWORD";
pub const TOKEN: &str = "QUORATE_TOKEN";

/// The arguments that name the user, and the place of the password or token.
#[derive(Args, Clone, Default)]
pub struct LoginArguments {
    /// User to log in as; the password comes from --password-file, from the variable
    /// QUORATE_PASSWORD, or from a prompt
    #[arg(long, global = true, value_name = "NAME", help_heading = "Login")]
    user: Option<String>,
    /// File whose first line is the password (of root, unless --user names another user)
    #[arg(long, global = true, value_name = "FILE", help_heading = "Login")]
    password_file: Option<PathBuf>,
    /// File whose first line is a token, to use instead of user and password; the variable
    /// QUORATE_TOKEN can contain the token, too
    #[arg(long, global = true, value_name = "FILE", help_heading = "Login")]
    #[arg(conflicts_with_all = ["user", "password_file"])]
    token_file: Option<PathBuf>,
    /// File with the CA of the frontends' certificates; implies TLS (default: the CAs that this
    /// machine trusts)
    #[arg(long, env = "QUORATE_CA_FILE", value_name = "FILE", help_heading = "Login")]
    #[arg(global = true)]
    pub ca_file: Option<PathBuf>,
    /// File with a certificate (NAME.crt) that names the user, to use instead of a password; its
    /// key is beside it (NAME.key); implies TLS
    #[arg(long, global = true, value_name = "FILE", help_heading = "Login")]
    pub cert_file: Option<PathBuf>,
    /// The file in which a frontend of this machine keeps the first password of root.
    #[arg(skip)]
    pub root_password_file: Option<PathBuf>,
}

/// The credentials that a command sends. There is no `Debug`, so that they cannot be logged.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// The command logs in as `root`, which works as long as `root` has no password.
    None,
    Password {
        user: String,
        password: String,
    },
    Token(String),
}

impl LoginArguments {
    /// Returns the same arguments with `--user root`.
    pub fn as_root(&self) -> Self {
        Self { user: Some(ROOT.to_owned()), ..self.clone() }
    }

    /// Returns the credentials. Asks for the password if a user is named and it is nowhere else.
    pub async fn read(&self) -> Result<Credentials, Exit> {
        let variable = |name| match std::env::var(name) {
            Ok(value) => Ok(Some(value)),
            Err(std::env::VarError::NotPresent) => Ok(None),
            // The error would contain the value.
            Err(_) => Err(Exit::usage(anyhow!("{name} is not valid UTF-8"))),
        };
        self.choose(variable(PASSWORD)?, variable(TOKEN)?, prompt::password).await
    }

    /// Returns the file of a frontend of this machine, if `credentials` have the password in it.
    pub fn source_file(&self, credentials: &Credentials) -> Option<PathBuf> {
        let Credentials::Password { user, password } = credentials else { return None };
        // Another user may have the same password, but has not got it from that file.
        if user != ROOT {
            return None;
        }

        let file = self.root_password_file.as_ref()?;
        (first_line(file).ok()? == *password).then(|| file.clone())
    }

    /// Chooses the credentials. Arguments go before the variables with `password` and `token`.
    async fn choose(
        &self,
        password: Option<String>,
        token: Option<String>,
        ask: impl AsyncFnOnce(&str) -> Result<Option<String>, Exit>,
    ) -> Result<Credentials, Exit> {
        if let Some(file) = &self.token_file {
            return Ok(Credentials::Token(
                first_line(file).map_err(Exit::usage)?.trim().to_owned(),
            ));
        }
        let names_user = self.user.is_some() || self.password_file.is_some();
        if let (false, Some(token)) = (names_user, token.filter(|token| !token.is_empty())) {
            return Ok(Credentials::Token(token.trim().to_owned()));
        }
        let user = self.user.clone().unwrap_or_else(|| ROOT.to_owned());
        if let Some(file) = &self.root_password_file
            && user == ROOT
            && self.password_file.is_none()
            && self.cert_file.is_none()
            && password.is_none()
        {
            let password = first_line(file).map_err(Exit::usage)?;
            return Ok(Credentials::Password { user, password });
        }
        let password = match (&self.password_file, password) {
            (Some(file), _) => first_line(file).map_err(Exit::usage)?,
            (None, Some(password)) => password,
            (None, None) if !names_user => return Ok(Credentials::None),
            // Without a terminal, the user can only be one without a password.
            (None, None) => ask(&user).await?.unwrap_or_default(),
        };
        Ok(Credentials::Password { user, password })
    }
}

/// The credentials of an HTTP client. There is no `Debug`, so that they cannot be logged.
#[derive(Clone, Default)]
pub struct Access {
    /// A bearer token.
    pub token: Option<String>,
    /// A client id and secret, separated by a colon, for which the catalog issues a token.
    pub credential: Option<String>,
    /// The scope of that token.
    pub scope: String,
    /// The settings of TLS. By default, the CAs that this machine trusts are accepted.
    pub tls: Option<ClientConfig>,
}

/// Returns the first line of a file with a secret.
pub fn first_line(file: &Path) -> anyhow::Result<String> {
    let line = quorate::config::reader::first_line(file);
    line.with_context(|| format!("cannot read {}", shown_path(file)))
}

/// Adds a hint to a refused login if the command's password file has a blank that is easy to miss.
pub fn with_password_hint(exit: Exit, matches: &ArgMatches) -> Exit {
    if !is_error(&exit.error, errors::ACCESS_DENIED) {
        return exit;
    }
    let mut commands = std::iter::successors(Some(matches), |outer| Some(outer.subcommand()?.1));
    let file = commands.find_map(|command| command.try_get_one::<PathBuf>("password_file").ok()?);

    // A pipe cannot be read again.
    let Some(file) = file.filter(|file| file.is_file()) else { return exit };
    if !first_line(file).is_ok_and(|line| line != line.trim()) {
        return exit;
    }
    let hint = format!(
        "line 1 of {} begins or ends with a blank, which counts as a part of the password",
        shown_path(file)
    );
    Exit::new(exit.code, with_hint(&exit.error, &hint))
}

impl Credentials {
    /// Returns the access to a frontend's port for Iceberg clients.
    pub fn access(&self) -> Access {
        match self {
            Self::None => Access::default(),
            Self::Password { user, password } => {
                let credential = Some(format!("{user}:{password}"));
                Access { credential, scope: "catalog".to_owned(), ..Access::default() }
            }
            Self::Token(token) => Access { token: Some(token.clone()), ..Access::default() },
        }
    }

    /// Returns the value of the header `Authorization`.
    pub fn header(&self) -> anyhow::Result<Authorization> {
        let text = match self {
            Self::None => return Ok(Authorization(None)),
            Self::Password { user, password } => {
                ensure!(
                    !user.contains(':'),
                    "the user '{user}' needs a token: its name has a colon"
                );
                format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
            }
            Self::Token(token) => format!("Bearer {token}"),
        };
        let value = text.parse::<MetadataValue<Ascii>>();
        let mut value = value.ok().context("the token contains characters that no token has")?;
        value.set_sensitive(true);
        Ok(Authorization(Some(value)))
    }
}

/// Adds the header `Authorization` to each call.
#[derive(Clone)]
pub struct Authorization(Option<MetadataValue<Ascii>>);

impl Authorization {
    /// Adds the header to a request over HTTP.
    pub(crate) fn add_to(&self, request: reqwest::RequestBuilder) -> reqwest::RequestBuilder {
        match &self.0 {
            Some(value) => request.header(reqwest::header::AUTHORIZATION, value.as_bytes()),
            None => request,
        }
    }
}

impl Interceptor for Authorization {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(value) = &self.0 {
            request.metadata_mut().insert("authorization", value.clone());
        }
        Ok(request)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    async fn chosen(
        arguments: LoginArguments,
        password: Option<&str>,
        token: Option<&str>,
    ) -> Option<Credentials> {
        let ask = async |user: &str| Ok(Some(format!("typed for {user}")));
        let [password, token] = [password, token].map(|text| text.map(str::to_owned));
        arguments.choose(password, token, ask).await.ok()
    }

    fn password(user: &str, password: &str) -> Option<Credentials> {
        Some(Credentials::Password { user: user.to_owned(), password: password.to_owned() })
    }

    #[tokio::test]
    async fn arguments_go_before_variables_and_only_a_named_user_is_asked() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "from file\nsecond line\n").unwrap();
        let path = Some(file.path().to_owned());
        let nobody = LoginArguments::default;
        let ada = || LoginArguments { user: Some("ada".to_owned()), ..nobody() };
        let by_token = || LoginArguments { token_file: path.clone(), ..nobody() };
        let by_file = || LoginArguments { password_file: path.clone(), ..ada() };

        assert!(chosen(nobody(), None, None).await == Some(Credentials::None));
        assert!(chosen(nobody(), Some("p"), None).await == password("root", "p"));
        let token = Credentials::Token("t".to_owned());
        assert!(chosen(nobody(), Some("p"), Some("t\n")).await == Some(token));
        assert!(chosen(ada(), None, Some("t")).await == password("ada", "typed for ada"));
        assert!(chosen(ada(), Some(""), Some("t")).await == password("ada", ""));
        assert!(chosen(by_file(), Some("p"), Some("t")).await == password("ada", "from file"));
        let token = Credentials::Token("from file".to_owned());
        assert!(chosen(by_token(), Some("p"), Some("t")).await == Some(token));
        std::fs::write(file.path(), "\n").unwrap();
        assert!(chosen(by_token(), Some("p"), Some("t")).await.is_none(), "an empty line");
    }

    #[test]
    fn a_header_cannot_be_broken_out_of() {
        assert!(Credentials::Token("a\r\nb: c".to_owned()).header().is_err());
        let user = "a:b".to_owned();
        assert!(Credentials::Password { user, password: String::new() }.header().is_err());
        let user = "ada".to_owned();
        let sent = Credentials::Password { user, password: "größe:\n".to_owned() }.header();
        assert!(format!("{:?}", sent.unwrap().0.unwrap()).contains("Sensitive"));
    }
}
