//! Reads files of any size in parts, for the tools that look after a warehouse.

use std::ops::Range;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use object_store::ObjectStoreExt;

use super::{Location, StoreError, Stores};

impl Stores {
    /// Returns the size in bytes of a file that exists.
    pub fn size(&self, location: &Location) -> BoxFuture<'static, Result<u64, StoreError>> {
        let (stores, location) = (self.clone(), location.clone());
        let size = async move {
            let (client, path) = stores.client(&location, 0).await?;
            Ok(client.head(&path).await.map_err(|error| client.failed(error))?.size)
        };
        size.boxed()
    }

    /// Returns some bytes of a file that exists.
    pub fn part(
        &self,
        location: &Location,
        range: Range<u64>,
    ) -> BoxFuture<'static, Result<Bytes, StoreError>> {
        let (stores, location) = (self.clone(), location.clone());
        let part = async move {
            let (client, path) = stores.client(&location, 0).await?;
            client.get_range(&path, range).await.map_err(|error| client.failed(error))
        };
        part.boxed()
    }
}
