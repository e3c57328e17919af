//! Pauses between attempts that double up to a limit.

use std::time::Duration;

/// A pause that doubles after each failed attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    pause: Duration,
}

impl Backoff {
    /// Returns a pause that begins at `first` and grows to `longest`.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, pause: first }
    }

    /// Returns the present pause.
    pub fn pause(&self) -> Duration {
        self.pause
    }

    /// Returns the present pause, and doubles the next one.
    pub fn advance(&mut self) -> Duration {
        let next = self.pause.saturating_mul(2).min(self.longest);
        std::mem::replace(&mut self.pause, next)
    }

    /// Begins again with the first pause, after a success.
    pub fn reset(&mut self) {
        self.pause = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_doubles_up_to_its_limit_and_begins_again_after_a_success() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        assert_eq!([(); 5].map(|()| backoff.advance().as_secs()), [1, 2, 4, 5, 5]);
        backoff.reset();
        assert_eq!(backoff.pause().as_secs(), 1);
    }
}
