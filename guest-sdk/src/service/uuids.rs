//! Makes UUIDs from the seed of a command.
//!
//! Clients see UUIDs. So each is the output of a cipher whose key is the seed, and tells nothing
//! about the seed or about the command's other UUIDs. Logged commands are applied again later, so
//! the way from the seed to a UUID never changes.

use uuid::{Builder, Uuid};

use crate::machine::Context;

impl Context {
    /// Returns a random UUID of version 4, made from the [seed](Self::seed). A command or job that
    /// needs several passes 0, 1, 2 and so on: within it, the same number gives the same UUID.
    ///
    /// ```
    /// # let context = quorate_guest::Context::default();
    /// let (order, invoice) = (context.uuid(0), context.uuid(1));
    /// assert_ne!(order, invoice);
    /// assert_eq!(order, context.uuid(0));
    /// ```
    pub fn uuid(&self, number: u32) -> Uuid {
        Builder::from_random_bytes(chacha20(&self.seed(), number)).into_uuid()
    }
}

/// Returns the first 16 bytes of a block of `ChaCha20` (RFC 8439), with a nonce of zeros.
fn chacha20(key: &[u8; 32], counter: u32) -> [u8; 16] {
    const DOUBLE_ROUNDS: usize = 10;
    const COLUMNS: [[usize; 4]; 4] = [[0, 4, 8, 12], [1, 5, 9, 13], [2, 6, 10, 14], [3, 7, 11, 15]];
    const DIAGONALS: [[usize; 4]; 4] =
        [[0, 5, 10, 15], [1, 6, 11, 12], [2, 7, 8, 13], [3, 4, 9, 14]];

    let input = [&b"expand 32-byte k"[..], key, &counter.to_le_bytes(), &[0; 12]].concat();
    let start: [u32; 16] = std::array::from_fn(|at| u32::from_le_bytes(input.as_chunks().0[at]));
    let mut state = start;
    for _ in 0..DOUBLE_ROUNDS {
        for [a, b, c, d] in COLUMNS.into_iter().chain(DIAGONALS) {
            let steps = [(a, b, d, 16), (c, d, b, 12), (a, b, d, 8), (c, d, b, 7)];
            for (sum, added, mixed, bits) in steps {
                state[sum] = state[sum].wrapping_add(state[added]);
                state[mixed] = (state[mixed] ^ state[sum]).rotate_left(bits);
            }
        }
    }
    std::array::from_fn(|at| state[at / 4].wrapping_add(start[at / 4]).to_le_bytes()[at % 4])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_uuids_of_a_seed_never_change() {
        // The first two test vectors of RFC 8439, A.1, with the bits of version and variant.
        let context = Context { native_seed: Some([0; 32]), ..Context::default() };
        assert_eq!(context.uuid(0).to_string(), "76b8e0ad-a0f1-4d90-805d-6ae55386bd28");
        assert_eq!(context.uuid(1).to_string(), "9f07e7be-5551-487a-98ba-977c732d080d");
    }
}
