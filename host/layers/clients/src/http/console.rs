//! The console: the files of `host/console/web`, and the calls that its pages make.
//!
//! A frontend keeps nothing for a page. The page has a token that every frontend can check, and
//! each of its statements runs in a new session, as with gRPC.
//!
//! | route | answer |
//! |---|---|
//! | `GET /`, `GET /console/..` | the files |
//! | `GET /api/v1/console` | the facts that a page needs before its login |
//! | `POST /api/v1/console/login` | a token for the user and password in `Authorization` |
//! | `POST /api/v1/console/statement` | the result of a statement |
//! | `GET /api/v1/console/modules` | the active modules that the user may use |
//! | `GET /api/v1/console/description` | the tables, calls and statements of one of them |
//! | `/api/v1/console/modules/NAME/..` | a service's calls and live queries, as at `rest_port` |
//! | `POST /api/v1/console/module` | the installation of the body as a module |
//! | `GET /api/v1/console/metrics` | `/metrics`, without the names that the user may not see |
//! | `/api/v1/providers/..` | the steps of a login at an identity provider |
//!
//! [`lake`] has the routes that only the pages for the catalog need.

mod calls;
mod description;
mod files;
mod guard;
mod lake;
mod modules;
mod provider;
mod service_call;

use std::sync::Arc;

use axum::extract::{Extension, Path, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router, middleware};
use guard::Siblings;
use serde_json::{Value, json};

use super::{Services, metrics, refusal};
use crate::config::{Port, TlsMode};
use crate::session::FrontendServices;

/// Returns the routes of the console. They do their own check of access.
pub(super) fn routes(services: &Arc<dyn FrontendServices>) -> Router<Arc<dyn FrontendServices>> {
    let of_users = Router::new()
        .route("/api/v1/console/statement", post(calls::statement))
        .route("/api/v1/console/modules", get(modules::list))
        .route("/api/v1/console/description", get(modules::describe))
        .route("/api/v1/console/modules/{module}/{call}", post(service_call::call))
        .route("/api/v1/console/modules/{module}/openapi.json", get(service_call::call))
        .route("/api/v1/console/module", post(calls::install))
        .route("/api/v1/console/metrics", get(metrics::of_user))
        .merge(lake::routes())
        .layer(middleware::from_fn_with_state(Arc::clone(services), calls::identify));
    Router::new()
        .route("/", get(page))
        .route("/console/{*name}", get(part))
        .route("/api/v1/console", get(about))
        .route("/api/v1/console/login", post(calls::login))
        .merge(provider::routes())
        .merge(of_users)
        .layer(middleware::from_fn_with_state(Arc::clone(services), guard::check))
}

/// Returns the path at which each file is served.
pub(super) fn paths_of_files() -> Vec<String> {
    files::names().map(|name| format!("/console/{name}")).collect()
}

async fn page(headers: HeaderMap) -> Response {
    file("index.html", &headers)
}

async fn part(Path(name): Path<String>, headers: HeaderMap) -> Response {
    file(&name, &headers)
}

/// Returns a file. Browsers keep it, and ask each time whether an upgrade has changed it.
fn file(name: &str, headers: &HeaderMap) -> Response {
    let Some((media_type, content)) = files::find(name) else {
        return refusal(StatusCode::NOT_FOUND, "the console has no such file");
    };
    let tag = format!("\"{}\"", blake3::hash(&content));
    let kept = [(ETAG, tag.as_str()), (CACHE_CONTROL, "no-cache")];
    if headers.get(IF_NONE_MATCH).is_some_and(|known| known == tag.as_str()) {
        return (StatusCode::NOT_MODIFIED, kept).into_response();
    }
    (kept, [(CONTENT_TYPE, media_type)], content).into_response()
}

async fn about(State(services): Services, Extension(siblings): Extension<Siblings>) -> Json<Value> {
    let catalog = services.config().public_url(Port::Rest);
    // The page only compares frontends by this, before its login. The id itself needs a login.
    let cluster = blake3::hash(services.status().cluster.to_string().as_bytes());
    Json(json!({
        "cluster": cluster.to_string(),
        "open": services.logins().accounts().is_open(),
        "rest_port": services.config().rest_port,
        "rest_tls": services.tls().mode(Port::Rest) != TlsMode::Off,
        "catalog_url": catalog.as_ref().map(|url| url.as_str().trim_end_matches('/')),
        "frontends": siblings.0,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_gets_a_file_again_only_if_it_has_changed() {
        let first = file("index.html", &HeaderMap::new());
        assert_eq!(first.headers()[CONTENT_TYPE], "text/html; charset=utf-8");
        let known = HeaderMap::from_iter([(IF_NONE_MATCH, first.headers()[ETAG].clone())]);
        assert_eq!(file("index.html", &known).status(), StatusCode::NOT_MODIFIED);
        assert_eq!(file("main.js", &known).status(), StatusCode::OK);
        assert_eq!(file("../package.json", &known).status(), StatusCode::NOT_FOUND);
    }
}
