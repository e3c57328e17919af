//! The routes for the console's pages about the Iceberg catalog. A build without the feature `lake`
//! has neither these routes nor the pages.
//!
//! | route | answer |
//! |---|---|
//! | `GET /api/v1/console/table` | the module's answer to Iceberg's request for a table |
//! | `GET /api/v1/console/file` | a range of a file of a table, if the module allows it |
//! | `POST /api/v1/console/store` | the result of a test of the access to a folder |

#[cfg(feature = "lake")]
mod storage;
#[cfg(feature = "lake")]
mod tables;

use std::sync::Arc;

use axum::Router;
use quorate_base::contract::offers_lake;

use crate::session::{ActiveModule, FrontendServices};

#[cfg(feature = "lake")]
pub(super) fn routes() -> Router<Arc<dyn FrontendServices>> {
    use axum::routing::{get, post};

    let reads = crate::incoming::FairSemaphore::new(storage::READS_MAX, storage::OWN_READS_MAX);
    let reads = axum::Extension(Arc::new(reads));
    Router::new()
        .route("/api/v1/console/table", get(tables::table))
        .route("/api/v1/console/file", get(storage::file).layer(reads))
        .route("/api/v1/console/store", post(storage::test))
}

#[cfg(not(feature = "lake"))]
pub(super) fn routes() -> Router<Arc<dyn FrontendServices>> {
    Router::new()
}

/// True if this build has the pages for the catalog.
pub(super) const HAS_PAGES: bool = cfg!(feature = "lake");

/// Returns whether these pages are about a module. They send their statements to the default one.
pub(super) fn is_catalog(module: &ActiveModule) -> bool {
    !module.is_beside && offers_lake(&module.description)
}
