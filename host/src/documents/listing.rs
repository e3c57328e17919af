//! Lists the files below a folder of a real store.

use futures_util::future::ready;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};

use super::stores::translated;
use super::{Listed, Location, StoreError, Stores};

/// Maximum number of times that the request for one page of a listing is repeated. Callers cannot
/// repeat it without the pages before.
const LIST_RETRIES: usize = 5;

pub(super) fn list(
    stores: &Stores,
    folder: &Location,
) -> BoxStream<'static, Result<Listed, StoreError>> {
    let (stores, folder) = (stores.clone(), folder.clone());
    let open = async move {
        let (client, path) = stores.client(&folder, LIST_RETRIES).await?;
        let found = client.list(Some(&path)).map_err(translated);
        let listed = move |meta: object_store::ObjectMeta| {
            let location = format!("{}/{}", folder.bucket(), meta.location);
            // Skip names that no document can have.
            let location = Location::parse(&location).ok();
            let (bytes, created_us) = (meta.size, meta.last_modified.timestamp_micros());
            ready(Ok(location.map(|location| Listed { location, bytes, created_us })))
        };
        Ok(found.try_filter_map(listed))
    };
    stream::once(open).try_flatten().boxed()
}
