//! Keeps a value, such as a charge for memory, until the HTTP or gRPC server has sent an answer.

use bytes::Bytes;
use http_body::Body;
use http_body_util::BodyExt;

/// Data of an answer, and a value that is dropped with it.
struct Kept<T> {
    data: Bytes,
    _value: T,
}

impl<T> AsRef<[u8]> for Kept<T> {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

/// Returns the same data, which drops `value` when the server has sent or discarded it.
pub fn keep_with<T: Send + 'static>(data: Bytes, value: T) -> Bytes {
    Bytes::from_owner(Kept { data, _value: value })
}

/// Returns the same body, which drops all clones of `value` when the server has sent or discarded
/// all of its data.
pub fn keep<B: Body<Data = Bytes>, T: Clone + Send + 'static>(
    body: B,
    value: T,
) -> impl Body<Data = Bytes, Error = B::Error> {
    body.map_frame(move |frame| frame.map_data(|data| keep_with(data, value.clone())))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;

    use http_body_util::Full;

    use super::*;

    #[tokio::test]
    async fn a_value_lives_as_long_as_the_body_and_its_data() {
        let value = Arc::new(());
        let body = keep(Full::new(Bytes::from_static(b"answer")), Arc::clone(&value));
        assert_eq!(Arc::strong_count(&value), 2);
        let data = Box::pin(body).frame().await.unwrap().unwrap().into_data().unwrap();
        assert_eq!(data, "answer");
        assert_eq!(Arc::strong_count(&value), 2);
        drop(data);
        assert_eq!(Arc::strong_count(&value), 1);
    }
}
