//! The requests for a module, as values.
//!
//! Every way in reads what its client has sent once, and makes a [`Request`]. If that has the form
//! of a service's call, it holds a [`Call`], whether it came by REST, gRPC or SQL, in a batch or as
//! a live query. Only the state can tell whether the module declares such a call, so the backend
//! decides that for each evaluation.
//!
//! A module takes a call as a statement, or as a packed HTTP request. Only
//! [`Request::for_sandbox`] makes these forms.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock, OnceLock};

use bytes::Bytes;
use quorate_sql::called_name;
use quorate_wire::{Api, Codec, Failure, Header, HttpRequest, Writer, api, errors};

use super::Receipt;
use super::outline::outline;
use crate::types::CallOrder;
use crate::wasm;

const KEY_HEADER: &str = "idempotency-key";
const FLOOR_HEADER: &str = "idempotency-floor";
/// The method of all calls over HTTP.
const CALL_METHOD: &str = "POST";
/// Maximum bytes of the length before a packed text, or of the count before a packed list.
const LENGTH_BYTES_MAX: usize = 5;
/// Maximum size of the query and the headers of a request with many calls, in bytes.
const REPEATED_HEAD_BYTES_MAX: usize = 16 << 10;

/// A request for a module. Its content is private, so that no call can pass as something else.
#[derive(Debug)]
pub struct Request {
    content: Content,
    /// All evaluations of the request share this.
    for_sandbox: OnceLock<Arc<wasm::Request>>,
    order: Option<CallOrder>,
    receipt: Arc<Receipt>,
}

#[derive(Debug)]
enum Content {
    Call(Call),
    /// A statement other than `CALL`.
    Text(String),
    /// Bytes whose format only client and module know, in the form in which the sandbox takes them.
    Bytes(Arc<wasm::Request>),
    /// A request for a route of the module's own.
    Http(HttpRequest),
}

/// The call of a command or query of a service, or a batch of commands.
#[derive(Debug, Clone)]
pub struct Call {
    name: String,
    arguments: Arguments,
    key: SentKey,
    /// A module that is written by hand may read these. Without them, it gets the key as headers.
    http: Option<Arc<HttpDetails>>,
}

/// The arguments of a call. Only the module reads them, so that every way in means the same types.
#[derive(Debug, Clone)]
enum Arguments {
    Json(Bytes),
    /// The whole statement `CALL`.
    Sql(String),
}

/// The parts of an HTTP request that mean nothing to a call.
#[derive(Debug)]
struct HttpDetails {
    query: String,
    headers: Vec<Header>,
}

/// An idempotency key and its floor, as the client has sent them. Nothing is checked yet, because
/// some modules have rules of their own for keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SentKey {
    /// The header `Idempotency-Key`, or the field of gRPC.
    pub text: Option<String>,
    /// The same for `Idempotency-Floor`.
    pub floor: Option<String>,
    /// True if the request has several keys that differ.
    pub is_ambiguous: bool,
}

impl SentKey {
    fn of_headers(headers: &[Header]) -> Self {
        let values = |name| headers.iter().filter(move |it| it.name == name).map(|it| &it.value);
        let text = values(KEY_HEADER).next();
        Self {
            text: text.cloned(),
            floor: values(FLOOR_HEADER).next().cloned(),
            is_ambiguous: values(KEY_HEADER).any(|other| Some(other) != text),
        }
    }

    pub(super) fn to_headers(&self) -> Vec<Header> {
        let header = |(name, value): (&str, &Option<String>)| {
            Some(Header { value: value.clone()?, name: name.to_owned() })
        };
        let all = [(KEY_HEADER, &self.text), (FLOOR_HEADER, &self.floor)];
        all.into_iter().filter_map(header).collect()
    }
}

impl Call {
    /// Creates a call with its arguments as JSON.
    pub fn new(name: String, arguments: Bytes, key: SentKey) -> Self {
        Self { name, arguments: Arguments::Json(arguments), key, http: None }
    }

    /// Creates the call of a live query. The module gets the header that a client would send.
    pub fn of_live_query(name: String, arguments: Bytes) -> Self {
        static DETAILS: LazyLock<Arc<HttpDetails>> = LazyLock::new(|| {
            let header = Header { name: "content-type".into(), value: "application/json".into() };
            Arc::new(HttpDetails { query: String::new(), headers: vec![header] })
        });
        let http = Some(Arc::clone(&DETAILS));
        Self { http, ..Self::new(name, arguments, SentKey::default()) }
    }

    /// Returns one call of this batch, as if its client had sent it alone.
    #[must_use]
    pub fn part_of_batch(&self, name: String, arguments: Bytes) -> Self {
        Self { http: self.http.clone(), ..Self::new(name, arguments, self.key.clone()) }
    }

    /// Refuses a batch whose head is too large to be repeated for each call.
    ///
    /// # Errors
    /// As [`check_repeated_head`].
    pub fn check_head_of_batch(&self) -> Result<(), Failure> {
        self.http.as_ref().map_or(Ok(()), |http| check_repeated_head(&http.query, &http.headers))
    }

    /// Returns the name as the client has written it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the arguments, unless they stand in a statement.
    pub fn json(&self) -> Option<&[u8]> {
        match &self.arguments {
            Arguments::Json(json) => Some(json),
            Arguments::Sql(_) => None,
        }
    }
}

impl From<Call> for Request {
    fn from(call: Call) -> Self {
        Self::new(Content::Call(call))
    }
}

impl Request {
    fn new(content: Content) -> Self {
        Self { content, for_sandbox: OnceLock::new(), order: None, receipt: Arc::default() }
    }

    /// Gives the request its place among those of its client.
    #[must_use]
    pub fn with_order(self, order: CallOrder) -> Self {
        Self { order: Some(order), ..self }
    }

    /// Returns the place of the request among those of its client, if it has one.
    pub fn order(&self) -> Option<&CallOrder> {
        self.order.as_ref()
    }

    /// Returns the report of the backend, which outlives the request.
    pub fn receipt(&self) -> &Arc<Receipt> {
        &self.receipt
    }

    /// Reads a statement. `CALL name(..)` is a call.
    pub fn of_text(text: String) -> Self {
        let Some(name) = called_name(&text) else { return Self::new(Content::Text(text)) };
        Call { name, arguments: Arguments::Sql(text), key: SentKey::default(), http: None }.into()
    }

    /// Creates a request whose format only client and module know.
    pub fn of_bytes(bytes: Vec<u8>) -> Self {
        Self::new(Content::Bytes(Arc::new(wasm::Request::Bytes(bytes))))
    }

    /// Reads an HTTP request whose path lies within its module. `POST /NAME` is a call.
    pub fn of_http(request: HttpRequest) -> Self {
        let has_one_segment = request.path.rfind('/') == Some(0);
        if request.method != CALL_METHOD || !has_one_segment {
            return Self::new(Content::Http(request));
        }

        let HttpRequest { path: mut name, query, headers, body, .. } = request;
        name.remove(0);
        let call = Call::new(name, body.into(), SentKey::of_headers(&headers));
        Call { http: Some(Arc::new(HttpDetails { query, headers })), ..call }.into()
    }

    /// Returns the call, if the request has the form of one.
    pub fn call(&self) -> Option<&Call> {
        if let Content::Call(call) = &self.content { Some(call) } else { None }
    }

    /// Returns the statement, if the request is one.
    pub fn text(&self) -> Option<&str> {
        match &self.content {
            Content::Text(text) | Content::Call(Call { arguments: Arguments::Sql(text), .. }) => {
                Some(text)
            }
            _ => None,
        }
    }

    /// Returns the method, if the client expects an HTTP answer.
    pub fn method(&self) -> Option<&str> {
        match &self.content {
            Content::Call(Call { arguments: Arguments::Json(_), .. }) => Some(CALL_METHOD),
            Content::Http(request) => Some(&request.method),
            _ => None,
        }
    }

    /// Returns whether the client expects an HTTP answer, as those of gRPC's calls do too.
    pub fn is_http(&self) -> bool {
        self.method().is_some()
    }

    /// Returns the path without its first slash, if the client expects an HTTP answer.
    pub fn route(&self) -> Option<&str> {
        match &self.content {
            Content::Call(Call { name, arguments: Arguments::Json(_), .. }) => Some(name),
            Content::Http(request) => request.path.strip_prefix('/'),
            _ => None,
        }
    }

    /// Returns the command or query of a service that the request names, also with a wrong method.
    /// Only SQL ignores the case of the name.
    pub fn declared_in<'a>(&self, api: &'a Api) -> Option<&'a api::Call> {
        match &self.content {
            Content::Call(Call { name, arguments: Arguments::Sql(_), .. }) => {
                api.calls.iter().find(|declared| declared.name.eq_ignore_ascii_case(name))
            }
            _ => api.call(self.route()?),
        }
    }

    /// Returns the idempotency key. A route of the module's own can have one too.
    pub fn sent_key(&self) -> Cow<'_, SentKey> {
        match &self.content {
            Content::Call(call) => Cow::Borrowed(&call.key),
            Content::Http(request) => Cow::Owned(SentKey::of_headers(&request.headers)),
            Content::Text(_) | Content::Bytes(_) => Cow::default(),
        }
    }

    /// Returns the hash that tells whether a key is used for the same request again, if the request
    /// can have a key. The state stores it, and frontends of all releases compare it. So it must
    /// never change, and is the same by every way in.
    pub fn hash_for_key(&self) -> Option<[u8; 32]> {
        let form = self.http_form()?;
        let target = form.target(0).finish();
        Some(blake3::Hasher::new().update(&target).update(form.body).finalize().into())
    }

    /// Returns the request for people, without values and bodies.
    pub fn summary(&self) -> Cow<'_, str> {
        match (self.text(), self.http_form()) {
            (Some(text), _) => outline(text).into(),
            (_, Some(form)) => format!("{} {}", form.method, form.path.concat()).into(),
            (None, None) => format!("{} bytes", self.for_sandbox().size()).into(),
        }
    }

    /// Returns the request as the function `evaluate` of a module takes it.
    pub fn for_sandbox(&self) -> &Arc<wasm::Request> {
        if let Content::Bytes(bytes) = &self.content {
            return bytes;
        }
        self.for_sandbox.get_or_init(|| {
            Arc::new(match self.http_form() {
                Some(form) => wasm::Request::Http(form.pack(&self.headers())),
                None => wasm::Request::Text(self.text().unwrap_or_default().to_owned()),
            })
        })
    }

    fn http_form(&self) -> Option<HttpForm<'_>> {
        match &self.content {
            Content::Call(call) => Some(HttpForm {
                method: CALL_METHOD,
                path: ["/", &call.name],
                query: call.http.as_ref().map_or("", |http| &http.query),
                body: call.json()?,
            }),
            Content::Http(HttpRequest { method, path, query, body, .. }) => {
                Some(HttpForm { method, path: ["", path], query, body })
            }
            Content::Text(_) | Content::Bytes(_) => None,
        }
    }

    fn headers(&self) -> Cow<'_, [Header]> {
        match &self.content {
            Content::Call(Call { http: Some(http), .. }) => Cow::Borrowed(&http.headers),
            Content::Call(call) => Cow::Owned(call.key.to_headers()),
            Content::Http(request) => Cow::Borrowed(&request.headers),
            Content::Text(_) | Content::Bytes(_) => Cow::default(),
        }
    }
}

/// The parts of an [`HttpRequest`] that decide what it does. They are borrowed, so that a body is
/// copied only once on its way to the sandbox.
struct HttpForm<'a> {
    method: &'a str,
    /// The path, in two pieces.
    path: [&'a str; 2],
    query: &'a str,
    body: &'a [u8],
}

impl HttpForm<'_> {
    /// Packs method, path and query, and leaves room for further bytes.
    fn target(&self, further_bytes: usize) -> Writer {
        let path_bytes = self.path[0].len() + self.path[1].len();
        let bytes = self.method.len() + path_bytes + self.query.len() + 3 * LENGTH_BYTES_MAX;
        let mut out = Writer::with_capacity(bytes + further_bytes);

        out.text(self.method);
        out.count(path_bytes);
        self.path.iter().for_each(|piece| out.raw(piece.as_bytes()));
        out.text(self.query);
        out
    }

    /// Returns the bytes of the packed [`HttpRequest`].
    fn pack(&self, headers: &[Header]) -> Vec<u8> {
        let bytes_of = |it: &Header| it.name.len() + it.value.len() + 2 * LENGTH_BYTES_MAX;
        let header_bytes: usize = headers.iter().map(bytes_of).sum();
        let mut out = self.target(header_bytes + self.body.len() + 2 * LENGTH_BYTES_MAX);

        Header::encode_list(headers, &mut out);
        out.bytes(self.body);
        out.finish()
    }
}

/// Checks the head of a request with many calls, of which the module gets a copy with each.
///
/// # Errors
/// Fails if the head is too large for that.
pub fn check_repeated_head(query: &str, headers: &[Header]) -> Result<(), Failure> {
    let bytes: usize = headers.iter().map(|header| header.name.len() + header.value.len()).sum();
    if query.len() + bytes <= REPEATED_HEAD_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the headers of a request with many calls have at most {REPEATED_HEAD_BYTES_MAX} bytes; \
         leave out cookies and other headers that the module does not need"
    );
    Err(Failure::of(errors::TOO_LARGE, message))
}

/// Returns the text of a body in JSON that the host itself reads, or the reason why it is none.
pub fn json_text(body: &[u8]) -> Result<&str, String> {
    let text = str::from_utf8(body).map_err(|error| format!("the body is not UTF-8: {error}"))?;
    // Editors on Windows begin a file with a byte order mark.
    Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
}

#[cfg(test)]
mod tests;
