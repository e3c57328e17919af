//! The connection to a frontend's gRPC port.

pub mod address;
pub mod calls;
pub mod conversation;
mod failover;
pub mod local;
mod multiplexer;
mod silence;
pub mod tls;

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use quorate::mysql::client as mysql;
use quorate::proto::client::calls_client::CallsClient;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::{
    Consistency, ExecuteRequest, ExecuteResponse, Rows, execute_request, execute_response,
};
use quorate_refusal::{refusal, retold};
use quorate_wire::{Failure, errors};
use rustls::ClientConfig;
use tokio::net::lookup_host;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};

pub use self::failover::Client;
use super::login::{Access, Authorization, Credentials, LoginArguments};
use super::{Exit, exit, table};

/// Time limit for a connection to one endpoint.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of a response message in bytes.
const MESSAGE_BYTES_MAX: usize = 256 << 20;
/// The beginning of an address that is called with TLS.
const HTTPS: &str = "https://";
/// The name by which a request chooses the default module.
pub const DEFAULT_MODULE: &str = "";

/// A client of one frontend's gRPC port.
pub type GrpcClient = ClientClient<InterceptedService<Channel, Authorization>>;
/// A client that calls services at one frontend's gRPC port.
pub type ServiceClient = CallsClient<InterceptedService<Channel, Authorization>>;

/// The frontends that a command may connect to.
#[derive(Args, Clone)]
pub struct Endpoints {
    /// gRPC addresses (host or host:rpc_port) of frontends, separated by commas and tried in order;
    /// those that begin with https:// are called with TLS
    #[arg(
        long,
        global = true,
        value_delimiter = ',',
        value_parser = address::parse,
        default_value = "127.0.0.1:9020",
        env = "QUORATE_ENDPOINTS"
    )]
    pub endpoints: Vec<String>,
    #[command(flatten)]
    pub login: LoginArguments,
}

impl Endpoints {
    /// Returns the endpoints, without the empty places of the list.
    pub fn addresses(&self) -> impl Iterator<Item = &str> {
        self.endpoints.iter().map(String::as_str).filter(|address| !address.is_empty())
    }

    /// Returns the endpoints for a command that uses all of them. Fails if there is none.
    pub fn listed(&self) -> Result<Vec<String>, Exit> {
        let listed: Vec<_> = self.addresses().map(str::to_owned).collect();
        if listed.is_empty() {
            let error = anyhow!("name a frontend in --endpoints or QUORATE_ENDPOINTS");
            return Err(Exit::usage(error));
        }
        Ok(listed)
    }

    /// Reads the login. If an endpoint is a frontend of this machine, its files fill in what the
    /// user has not given.
    pub async fn connector(&self) -> Result<Connector, Exit> {
        let addresses: Vec<_> = self.addresses().collect();
        local::complete(&self.login, &addresses, local::installed()).await.connector().await
    }

    /// Connects to the first endpoint that answers.
    pub async fn connect(&self) -> Result<Client, Exit> {
        let connector = self.connector().await?;
        self.reach(&connector).await
    }

    /// Connects to the first endpoint that answers. If all endpoints that accept a connection are
    /// silent, takes the first of them, which may only be slow. The client goes on at the other
    /// endpoints if that frontend fails.
    pub async fn reach(&self, connector: &Connector) -> Result<Client, Exit> {
        let has_choice = self.addresses().count() > 1;
        let client = |address: &str, channel: Channel| {
            let all = self.addresses().map(str::to_owned).collect();
            Client::new(address, connector.grpc(channel)).with_failover(connector.clone(), all)
        };
        let mut first_silent = None;
        let mut reasons = Vec::new();
        for address in self.addresses() {
            match connector.checked_channel(address).await {
                Ok(channel) if has_choice && silence::is_silent(&channel).await => {
                    first_silent.get_or_insert((channel, address));
                }
                Ok(channel) => return Ok(client(address, channel)),
                // An endpoint that may get no secret is no error while an earlier one can serve.
                Err(exit) if exit.code == exit::USAGE && first_silent.is_some() => {}
                Err(exit) if exit.code == exit::USAGE => return Err(exit),
                Err(exit) => reasons.push(address::explain(address, &format!("{:#}", exit.error))),
            }
        }

        if let Some((channel, address)) = first_silent {
            return Ok(client(address, channel));
        }
        let error = anyhow!("no frontend is reachable: {}", reasons.join("; "));
        Err(Exit::new(exit::UNREACHABLE, error))
    }
}

/// Connects to frontends, always with the same login.
#[derive(Clone)]
pub struct Connector {
    credentials: Credentials,
    authorization: Authorization,
    ca_file: Option<PathBuf>,
    cert_file: Option<PathBuf>,
    /// The file of a frontend in which the command has found the password of `root`.
    source_file: Option<PathBuf>,
}

impl LoginArguments {
    /// Reads the login. Asks for the password if it must.
    pub async fn connector(&self) -> Result<Connector, Exit> {
        let credentials = self.read().await?;
        let authorization = credentials.header().map_err(Exit::usage)?;
        let (ca_file, cert_file) = (self.ca_file.clone(), self.cert_file.clone());
        let source_file = self.source_file(&credentials);
        Ok(Connector { credentials, authorization, ca_file, cert_file, source_file })
    }
}

impl Connector {
    /// Returns the login, for a script that works in the user's name.
    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// Returns the file with the CA of the frontends, for such a script.
    pub fn ca_file(&self) -> Option<&Path> {
        self.ca_file.as_deref()
    }

    /// Returns whether the login has a password or a token.
    pub fn has_secret(&self) -> bool {
        match &self.credentials {
            Credentials::None => false,
            Credentials::Password { password, .. } => !password.is_empty(),
            Credentials::Token(_) => true,
        }
    }

    /// Connects to the frontend at `address`, given as `host:rpc_port` or `https://host:rpc_port`.
    /// Fails with the exit code for wrong usage if a password or token would be sent to another
    /// machine in clear text.
    pub async fn connect(&self, address: &str) -> Result<Client, Exit> {
        Ok(Client::new(address, self.grpc(self.checked_channel(address).await?)))
    }

    fn grpc(&self, channel: Channel) -> GrpcClient {
        let client = ClientClient::with_interceptor(channel, self.authorization.clone());
        client.max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Works like [`connect`](Self::connect), for the calls of services.
    pub async fn connect_to_services(&self, address: &str) -> Result<ServiceClient, Exit> {
        let channel = self.checked_channel(address).await?;
        let client = CallsClient::with_interceptor(channel, self.authorization.clone());
        Ok(client.max_decoding_message_size(MESSAGE_BYTES_MAX))
    }

    /// Connects, and tries the password if the command has found it by itself.
    async fn checked_channel(&self, address: &str) -> Result<Channel, Exit> {
        let channel = self.channel(address).await?;
        if let Some(file) = &self.source_file {
            let client = Client::new(address, self.grpc(channel.clone()));
            Box::pin(local::check_password(client, file)).await?;
        }
        Ok(channel)
    }

    async fn channel(&self, address: &str) -> Result<Channel, Exit> {
        let (host, is_tls) = self.target(address);
        let channel = if is_tls {
            let tls = self.tls().map_err(Exit::usage)?;
            let channel = tls::connect(&endpoint(host)?, tls).await;
            channel.with_context(|| format!("cannot connect to {address}"))
        } else if self.credentials == Credentials::None {
            let channel = endpoint(host)?.connect().await;
            channel.map_err(|_| anyhow!("{address} does not answer"))
        } else {
            let mut channel = None;
            for here in here(host).await? {
                channel = endpoint(&here.to_string())?.connect().await.ok();
                if channel.is_some() {
                    break;
                }
            }
            channel.ok_or_else(|| anyhow!("{address} does not answer"))
        };
        channel.map_err(|error| Exit::new(exit::UNREACHABLE, error))
    }

    /// Returns `address` without its scheme, and whether to use TLS.
    fn target<'a>(&self, address: &'a str) -> (&'a str, bool) {
        match address.strip_prefix(HTTPS) {
            Some(host) => (host, true),
            None => {
                let is_tls = self.ca_file.is_some() || self.cert_file.is_some();
                (address.strip_prefix("http://").unwrap_or(address), is_tls)
            }
        }
    }

    fn tls(&self) -> anyhow::Result<ClientConfig> {
        tls::config(self.ca_file.as_deref(), self.cert_file.as_deref())
    }

    /// Returns the URL of another port of the frontend at `address`, and the access there.
    pub fn http(&self, address: &str, port: u16) -> anyhow::Result<(String, Access)> {
        let (host, is_tls) = self.target(address);
        let scheme = if is_tls { HTTPS } else { "http://" };
        let tls = if is_tls { Some(self.tls()?) } else { None };
        let url = format!("{scheme}{}:{port}", without_port(host));
        Ok((url, Access { tls, ..self.credentials.access() }))
    }

    /// Returns the host of the frontend at `address`, and the login for its MySQL port. `client` is
    /// connected to the same frontend.
    pub async fn mysql(
        &self,
        address: &str,
        client: &mut Client,
    ) -> Result<(String, mysql::Login), Exit> {
        let (host, is_tls) = self.target(address);
        let (user, password) = match &self.credentials {
            Credentials::Password { user, password } => (user.clone(), password.clone()),
            Credentials::Token(_) => {
                let error = anyhow!("the MySQL port accepts no tokens: log in with --user");
                return Err(Exit::usage(error));
            }
            // The certificate can name another user than `root`.
            Credentials::None => (user(client).await?, String::new()),
        };
        let tls = if is_tls { Some(Arc::new(self.tls()?)) } else { None };
        let host = without_port(host).trim_matches(['[', ']']).to_owned();
        Ok((host, mysql::Login { user, password, tls }))
    }
}

fn without_port(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Returns the name of the user as whom `client` has logged in.
async fn user(client: &mut Client) -> anyhow::Result<String> {
    let found = rows(client, "SELECT CURRENT_USER() AS Name", CONNECT_TIMEOUT).await?;
    let account = found.rows.first().and_then(|row| table::cell(&found, row, "Name"));
    let account = account.context("the frontend sent no user")?;
    let name = account.rsplit_once('@').map_or(account.as_str(), |(name, _)| name);
    Ok(name.trim_matches('\'').to_owned())
}

/// Returns the settings for connections to `host:port`.
fn endpoint(address: &str) -> Result<Endpoint, Exit> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.with_context(|| format!("'{address}' is not of the form host:port"));
    let endpoint = endpoint.map_err(|error| Exit::new(exit::UNREACHABLE, error))?;
    Ok(silence::with_pings(endpoint).connect_timeout(CONNECT_TIMEOUT).tcp_nodelay(true))
}

/// Returns the addresses of this machine to which `host:port` leads, at least one. Passwords and
/// tokens must not cross the network in clear text.
async fn here(address: &str) -> Result<Vec<SocketAddr>, Exit> {
    let found = lookup_host(address).await.with_context(|| format!("{address} is unknown"));
    let found = found.map_err(|error| Exit::new(exit::UNREACHABLE, error))?;
    let own = if_addrs::get_if_addrs().unwrap_or_default();
    let is_here = |ip: IpAddr| ip.is_loopback() || own.iter().any(|one| one.ip() == ip);
    let here: Vec<_> = found.filter(|found| is_here(found.ip())).collect();
    Some(here).filter(|here| !here.is_empty()).ok_or_else(|| {
        Exit::usage(anyhow!(
            "{address} is another machine, and without TLS the password or token could be read on \
             the way: write {HTTPS}{address}, with --ca-file if the frontends have a CA of their \
             own, or run the command on that machine"
        ))
    })
}

/// Runs a statement and returns the response.
pub async fn execute(
    client: &mut Client,
    statement: &str,
    timeout: Duration,
) -> anyhow::Result<ExecuteResponse> {
    execute_with(client, statement, Consistency::Session, timeout).await
}

/// Runs a statement with a level of consistency, and returns the response.
pub async fn execute_with(
    client: &mut Client,
    statement: &str,
    consistency: Consistency,
    timeout: Duration,
) -> anyhow::Result<ExecuteResponse> {
    execute_in(client, DEFAULT_MODULE, statement, consistency, timeout).await
}

/// Works like [`execute_with`], for a statement of the module with this name.
pub async fn execute_in(
    client: &mut Client,
    module: &str,
    statement: &str,
    consistency: Consistency,
    timeout: Duration,
) -> anyhow::Result<ExecuteResponse> {
    let request = request(module, statement, consistency, timeout);
    client.send(request).await.map_err(|status| call_error(&status))
}

/// Works like [`execute`], for a change that may be sent again if its answer is lost.
pub async fn execute_idempotent(
    client: &mut Client,
    statement: &str,
    timeout: Duration,
) -> anyhow::Result<ExecuteResponse> {
    let request = request(DEFAULT_MODULE, statement, Consistency::Session, timeout);
    let attempt = move |grpc: GrpcClient| failover::execute_at(grpc, request.clone());
    client.call(true, attempt).await.map_err(|status| call_error(&status))
}

fn request(
    module: &str,
    statement: &str,
    consistency: Consistency,
    timeout: Duration,
) -> ExecuteRequest {
    ExecuteRequest {
        module: module.to_owned(),
        request: Some(execute_request::Request::Statement(statement.to_owned())),
        consistency: consistency.into(),
        timeout_ms: u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX),
        ..ExecuteRequest::default()
    }
}

/// Runs a statement and returns its result set.
pub async fn rows(client: &mut Client, statement: &str, timeout: Duration) -> anyhow::Result<Rows> {
    result_set(execute(client, statement, timeout).await?, statement)
}

/// Runs a statement that sees everything that was acknowledged before, and returns its result set.
pub async fn latest_rows(
    client: &mut Client,
    statement: &str,
    timeout: Duration,
) -> anyhow::Result<Rows> {
    let response = execute_with(client, statement, Consistency::Linearizable, timeout).await?;
    result_set(response, statement)
}

/// Returns the rows of the response to a statement.
pub fn result_set(response: ExecuteResponse, statement: &str) -> anyhow::Result<Rows> {
    match response.body {
        Some(execute_response::Body::Rows(rows)) => Ok(rows),
        _ => bail!("'{statement}' did not return a result set"),
    }
}

/// Returns another port of this frontend, such as `rest_port`, or `None` if it is off.
pub async fn port(
    client: &mut Client,
    key: &str,
    timeout: Duration,
) -> anyhow::Result<Option<u16>> {
    let query = format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'");
    let found = rows(client, &query, timeout).await?;
    let port = found.rows.first().and_then(|row| table::cell(&found, row, "Value"));
    let port = port.filter(|port| !port.is_empty());
    port.map(|port| port.parse().context("the frontend sent no port")).transpose()
}

/// Returns the error for an answer that lacks a code which all frontends since the oldest release
/// send.
pub fn too_old() -> anyhow::Error {
    anyhow!(quorate::cluster::upgrade::frontend_too_old("the frontend"))
}

/// Adds a line of advice in the terms of the command line to an error, which keeps its code. The
/// advice of a frontend names SQL.
pub fn with_hint(error: &anyhow::Error, hint: &str) -> anyhow::Error {
    retold(error, |text| format!("{text}\nhint: {hint}"))
}

/// Returns the error of a call. If the frontend has sent a failure, it stays inside.
pub fn call_error(status: &tonic::Status) -> anyhow::Error {
    if let Some(error) = silence::error_of(status) {
        return error;
    }

    let field = |name| status.metadata().get(name).and_then(|value| value.to_str().ok());
    let number = field("mysql-errno").and_then(|number| number.parse().ok());
    let (Some(number), Some(state)) = (number, field("sqlstate")) else {
        return anyhow!(address::failure(status));
    };
    let mut failure = Failure::new(number, state, status.message());
    if number == errors::ACCESS_DENIED.number {
        failure.message += "; log in with --user, or with a token: --token-file";
    }
    refusal(&failure)
}
