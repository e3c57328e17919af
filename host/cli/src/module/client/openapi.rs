//! Reads the interface of an active module from its OpenAPI document, which each user of the module
//! may fetch.

use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use quorate::outside::{Client, Options, Trust};
use quorate_refusal::{failure_in, is_transient, refusal};
use quorate_wire::api::{Call, Field, NamedType, Shape, TypeKind};
use quorate_wire::{Api, Failure, errors};
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::Value;

use super::service::Service;
use crate::Exit;
use crate::client::{Connector, Endpoints, port};
use crate::login::Access;
use crate::module::TIMEOUT;

/// The time for which the endpoints are asked in turn, and the pause between two attempts.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Maximum size of a document in bytes.
const DOCUMENT_BYTES_MAX: usize = 64 << 20;
/// The paragraph that release 0.6.0 appends to the description of a wide integer.
const DIGITS: &str = "Beyond 2^53, which JavaScript would round, a string has the digits.";

pub(super) async fn fetch(
    endpoints: &Endpoints,
    connector: &Connector,
    name: &str,
) -> Result<Service, Exit> {
    let is_letter = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "-_".contains(it);
    if name.is_empty() || !name.chars().all(is_letter) {
        let error = anyhow!("name the module without a version; see `quorate module list`");
        return Err(Exit::usage(error));
    }

    let mut fetched = fetch_at(endpoints.reach(connector).await?, connector, name).await;
    let (mut addresses, deadline) = (endpoints.listed()?, Instant::now() + RETRY_TIMEOUT);
    // Without a failure from a frontend, the fault is one of the setup, and would not pass.
    let may_pass = |exit: &Exit| failure_in(&exit.error).is_some() && is_transient(&exit.error);
    while fetched.as_ref().is_err_and(may_pass) && Instant::now() < deadline {
        tokio::time::sleep(RETRY_PAUSE).await;
        addresses.rotate_left(1);
        if let Ok(client) = connector.connect(&addresses[0]).await {
            fetched = fetch_at(client, connector, name).await;
        }
    }
    fetched
}

async fn fetch_at(
    mut client: crate::client::Client,
    connector: &Connector,
    name: &str,
) -> Result<Service, Exit> {
    // Release 0.6.0 tells `rest_port` here only to operators, but its console tells it to anybody.
    let http_port = port(&mut client, "http_port", TIMEOUT).await?;
    let address = client.address();
    let http_port = http_port.with_context(|| format!("{address} names no http_port"))?;
    let (console, access) = connector.http(address, http_port)?;
    let http = http_client(access)?;
    let (_, facts) = get(&http, &format!("{console}/api/v1/console"), |it| it).await?;
    let rest_port = facts["rest_port"].as_u64().and_then(|port| u16::try_from(port).ok());
    let rest_port = rest_port
        .with_context(|| format!("{console} names no port for calls: set rest_port in fe.conf"))?;

    let url = format!("{}/modules/{name}/openapi.json", connector.http(address, rest_port)?.0);
    let login = connector.credentials().header()?;
    let (status, document) = get(&http, &url, |request| login.add_to(request)).await?;
    if !status.is_success() {
        let reason = document["message"].as_str().or(document["error"]["message"].as_str());
        let mut reason = reason.map_or_else(|| format!("status {status}"), str::to_owned);
        // The default module may have answered, in words about a path.
        if status == StatusCode::NOT_FOUND {
            reason = format!("no active service has this name ({reason})");
        }
        let message = format!("cannot get the types of '{name}': {reason}");
        if status == StatusCode::SERVICE_UNAVAILABLE {
            return Err(refusal(&Failure::of(errors::BUSY, message)).into());
        }
        let hint = "name an active service that you may use; see `quorate module list`";
        return Err(anyhow!("{message}\nhint: {hint}").into());
    }
    let api = Reader { schemas: &document["components"]["schemas"] }.api(&document);
    let api = api.with_context(|| {
        format!("{url} describes no service that this program knows; use the cluster's release")
    })?;
    Ok(Service::new(name, &api))
}

fn http_client(access: Access) -> anyhow::Result<Client> {
    let mut options = Options::new(TIMEOUT, "--ca-file").direct();
    if let Some(tls) = access.tls {
        options.trust = Trust::Settings(Box::new(tls));
    }
    Ok(Client::new(options)?)
}

/// Returns the status of an answer, and its JSON or else null.
async fn get(
    http: &Client,
    url: &str,
    log_in: impl FnOnce(RequestBuilder) -> RequestBuilder,
) -> anyhow::Result<(StatusCode, Value)> {
    let answer = http.fetch(log_in(http.request(Method::GET, url)), DOCUMENT_BYTES_MAX).await;
    let (status, body) = answer.with_context(|| format!("cannot get {url}"))?;
    Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
}

/// Each method returns `None` for JSON that the host does not write.
struct Reader<'d> {
    schemas: &'d Value,
}

impl Reader<'_> {
    fn api(&self, document: &Value) -> Option<Api> {
        let mut api = Api::default();
        api.doc = doc(&document["info"]);
        api.topics = self.fields(&self.schemas["QuorateEvents"])?;
        // No call and no type has a dot in its name, unlike the host's additions.
        for (path, methods) in document["paths"].as_object()? {
            if !path.contains('.')
                && let Some(operation) = methods.get("post")
            {
                api.calls.push(self.call(operation)?);
            }
        }
        for (name, schema) in self.schemas.as_object()? {
            if is_own_type(name) {
                let kind = self.kind(schema)?;
                api.types.push(NamedType { name: name.clone(), doc: doc(schema), kind });
            }
        }
        Some(api)
    }

    fn call(&self, operation: &Value) -> Option<Call> {
        let parameters = operation["parameters"].as_array()?;
        Some(Call {
            name: operation["operationId"].as_str()?.to_owned(),
            doc: doc(operation),
            is_command: parameters.iter().any(|it| it["name"] == "Idempotency-Key"),
            arguments: self.fields(content(&operation["requestBody"]))?,
            result: self.shape(content(&operation["responses"]["200"]))?,
        })
    }

    fn kind(&self, schema: &Value) -> Option<TypeKind> {
        if let Some(names) = schema["enum"].as_array() {
            let names = names.iter().map(|name| name.as_str().map(str::to_owned));
            return names.collect::<Option<_>>().map(TypeKind::Choice);
        }
        let Some(variants) = schema["oneOf"].as_array() else {
            return self.fields(schema).map(TypeKind::Struct);
        };
        let variant = |schema: &Value| {
            let mut fields = self.fields(schema)?;
            fields.retain(|field| field.name != "type");
            Some((schema["properties"]["type"]["const"].as_str()?.to_owned(), fields))
        };
        variants.iter().map(variant).collect::<Option<_>>().map(TypeKind::Variants)
    }

    fn fields(&self, schema: &Value) -> Option<Vec<Field>> {
        let field = |(name, schema): (&String, &Value)| {
            Some(Field { name: name.clone(), doc: doc(schema), shape: self.shape(schema)? })
        };
        schema["properties"].as_object()?.iter().map(field).collect()
    }

    /// The parser of JSON has limited the depth.
    fn shape(&self, schema: &Value) -> Option<Shape> {
        if let Some(target) = schema["$ref"].as_str() {
            let name = target.strip_prefix("#/components/schemas/")?;
            if ["QuorateInt64", "QuorateUint64"].contains(&name) {
                return integer(&self.schemas[name]["anyOf"][0]);
            }
            let is_known = is_own_type(name) && self.schemas.get(name).is_some();
            return is_known.then(|| Shape::Named(name.to_owned()));
        }
        if let Some(choices) = schema.get("anyOf") {
            return Some(Shape::Optional(self.shape(&choices[0])?.into()));
        }
        if let Some(shape) = integer(schema) {
            return Some(shape);
        }
        if schema.get("const").is_some_and(Value::is_null) {
            return Some(match schema.get("default") {
                Some(_) => Shape::Optional(Shape::Nothing.into()),
                None => Shape::Nothing,
            });
        }
        Some(match schema["type"].as_str()? {
            "null" => Shape::Nothing,
            "boolean" => Shape::Bool,
            "string" => Shape::Text,
            "array" => Shape::List(self.shape(&schema["items"])?.into()),
            "object" => Shape::Map(self.shape(&schema["additionalProperties"])?.into()),
            _ => return None,
        })
    }
}

fn integer(schema: &Value) -> Option<Shape> {
    Some(Shape::Integer { min: schema["minimum"].as_i64()?, max: schema["maximum"].as_u64()? })
}

fn is_own_type(name: &str) -> bool {
    !name.starts_with("Quorate") && !name.contains('.')
}

fn content(body: &Value) -> &Value {
    &body["content"]["application/json"]["schema"]
}

fn doc(item: &Value) -> String {
    let doc = item["description"].as_str().unwrap_or_default();
    doc.strip_suffix(DIGITS).unwrap_or(doc).trim_end().to_owned()
}
