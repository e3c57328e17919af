//! Pauses before logins, so that nobody can try many passwords.
//!
//! After some failed logins of a user or from an address, each further login has to wait before its
//! password is checked. The pause doubles with each failure, and the failures are forgotten after
//! ten minutes without a new one. A pause is at most a few seconds long, because everybody has to
//! wait, also the client with the right password. Three more rules protect clients from the
//! failures of others:
//!
//! - A user who has logged in from an address before only waits for failures with both the same
//!   user and the same address.
//! - If the logins of some users fill the queue of an address, other users get spare places.
//! - For this machine, the pause is at most a second, and any number of clients can wait.
//!
//! Only a few logins of a user run at a time until one of them has succeeded. Otherwise somebody
//! could send thousands of passwords before the first failure is known.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;
use tokio::time::{Instant, sleep, timeout};

use crate::incoming::{Places, Taken, network};

/// The number of failures after which there is no pause yet.
const FREE_FAILURES: u32 = 5;
/// The first pause. It doubles with each further failure.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The longest pause for the failures of an address.
const ADDRESS_PAUSE_MAX: Duration = Duration::from_secs(4);
/// The longest pause for the failures of a user, and for clients on this machine.
const USER_PAUSE_MAX: Duration = Duration::from_secs(1);
/// The time after which failures are forgotten.
const MEMORY: Duration = Duration::from_secs(600);
/// Maximum number of logins from one address that wait at the same time. Further ones need a
/// spare place, or they are turned away unchecked.
const WAITING_MAX: usize = 64;
/// The number of spare places of an address, and how many of them one user can take.
const SPARE_MAX: usize = 64;
const OWN_SPARE_MAX: usize = 2;
/// Maximum number of logins from one address that run at the same time. Further ones wait.
const UNDER_WAY_MAX: u32 = 64;
/// Maximum number of users and addresses that are remembered. Those with few logins are forgotten
/// first.
const RECORDS_MAX: usize = 10_000;

/// Counts failed logins, and those that run.
pub(super) struct Pauses {
    tables: Mutex<Tables>,
    /// The logins that wait.
    waiting: Places,
    /// The user of each spare place that is taken.
    spare: Mutex<BTreeMap<IpAddr, Vec<String>>>,
}

/// A spare place. Dropping it frees the place.
struct Spare<'a>(&'a Pauses, &'a str, IpAddr);

struct Tables {
    records: Cache<Subject, Record>,
    under_way: BTreeMap<Subject, Begun>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Subject {
    Address(IpAddr),
    User(String),
    /// A user who has logged in from this address.
    Both(IpAddr, String),
}

/// The logins of a subject that have begun and not ended.
#[derive(Default)]
struct Begun {
    count: u32,
    /// Wakes logins that wait until one of these has ended.
    ended: Arc<Notify>,
}

/// The reason why a login cannot begin yet.
enum Wait {
    /// There were too many failures.
    Pause(Duration),
    /// Too many others run. Completes when this login should try again.
    Others(Pin<Box<OwnedNotified>>),
}

#[derive(Clone, Copy)]
struct Record {
    failures: u32,
    /// The time of the last failure.
    last: Instant,
    /// The time at which the pause begins: that of the last failure, or of a later login that did
    /// not have to wait.
    pause_begin: Instant,
}

/// A login that has begun. It ends when this value is dropped.
pub(super) struct UnderWay<'a>(&'a Pauses, [Subject; 3]);

impl Pauses {
    pub fn new() -> Self {
        let tables = Tables { records: Cache::new(RECORDS_MAX), under_way: BTreeMap::new() };
        Self { tables: Mutex::new(tables), waiting: Places::default(), spare: Mutex::default() }
    }

    /// Waits until the password of a login may be checked. Returns `None` if too many logins from
    /// this address wait already.
    pub async fn begin(&self, user: &str, address: IpAddr) -> Option<UnderWay<'_>> {
        let address = network(address);
        let pause = match timeout(USER_PAUSE_MAX, self.turn(user, address)).await {
            Ok(Ok(under_way)) => return Some(under_way),
            Ok(Err(pause)) => pause,
            // Clients that do not finish their logins must not keep others out.
            Err(_elapsed) => USER_PAUSE_MAX,
        };
        let place = self.place(address);
        let _spare = if place.is_none() { Some(self.spare(user, address)?) } else { None };
        sleep(pause).await;
        let subjects = self.tables.lock().begin(user, address);
        Some(UnderWay(self, subjects))
    }

    /// Begins a login as soon as so few others run that all of them may fail. If there were too
    /// many failures already, returns the pause.
    async fn turn(&self, user: &str, address: IpAddr) -> Result<UnderWay<'_>, Duration> {
        loop {
            let begun = self.tables.lock().try_begin(user, address);
            match begun {
                Ok(subjects) => return Ok(UnderWay(self, subjects)),
                Err(Wait::Pause(pause)) => return Err(pause),
                Err(Wait::Others(ended)) => ended.await,
            }
        }
    }

    /// Takes a place for a login that waits.
    fn place(&self, address: IpAddr) -> Option<Taken> {
        let own_max = if address.is_loopback() { usize::MAX } else { WAITING_MAX };
        self.waiting.take(address, usize::MAX, own_max)
    }

    /// Takes a spare place.
    fn spare<'a>(&'a self, user: &'a str, address: IpAddr) -> Option<Spare<'a>> {
        let mut spare = self.spare.lock();
        let users = spare.entry(address).or_default();
        let own = users.iter().filter(|other| *other == user).count();
        if users.len() >= SPARE_MAX || own >= OWN_SPARE_MAX {
            return None;
        }
        users.push(user.to_owned());
        Some(Spare(self, user, address))
    }

    /// Records a failed login.
    pub fn failed(&self, user: &str, address: IpAddr) {
        let mut tables = self.tables.lock();
        let [address, user, both] = subjects(user, network(address));
        tables.fail(address);
        tables.fail(user);
        if tables.records.get(&both).is_some() {
            tables.fail(both);
        }
    }

    /// Takes back the last [`failed`](Self::failed) login.
    pub fn forgive(&self, user: &str, address: IpAddr) {
        let mut tables = self.tables.lock();
        for subject in subjects(user, network(address)) {
            if let Some(record) = tables.records.get(&subject).copied() {
                let failures = record.failures.saturating_sub(1);
                tables.records.insert(subject, Record { failures, ..record });
            }
        }
    }

    /// Records a login with the right password.
    pub fn succeeded(&self, user: &str, address: IpAddr) {
        let both = Subject::Both(network(address), user.to_owned());
        self.tables.lock().records.insert(both, Record::new(0));
    }
}

/// Returns the subjects for which a login counts.
fn subjects(user: &str, address: IpAddr) -> [Subject; 3] {
    let both = Subject::Both(address, user.to_owned());
    [Subject::Address(address), Subject::User(user.to_owned()), both]
}

impl Tables {
    /// Begins a login, unless it must wait. Returns the subjects for which it counts.
    fn try_begin(&mut self, user: &str, address: IpAddr) -> Result<[Subject; 3], Wait> {
        let pause = self.pause(user, address);
        if !pause.is_zero() {
            return Err(Wait::Pause(pause));
        }
        if let Some(begun) = self.too_many(user, address) {
            let mut ended = Box::pin(Arc::clone(&begun.ended).notified_owned());
            // The login joins those that wait while the table is locked, so it misses no end.
            ended.as_mut().enable();
            return Err(Wait::Others(ended));
        }
        self.restart_pauses(user, address);
        Ok(self.begin(user, address))
    }

    /// Counts a login that begins. Returns the subjects for which it counts.
    fn begin(&mut self, user: &str, address: IpAddr) -> [Subject; 3] {
        let subjects = subjects(user, address);
        for subject in &subjects {
            self.under_way.entry(subject.clone()).or_default().count += 1;
        }
        subjects
    }

    /// Counts the end of a login, and wakes those that can begin now.
    fn end(&mut self, subject: &Subject) {
        let Some(begun) = self.under_way.get_mut(subject) else { return };
        begun.count -= 1;
        match subject {
            // All that wait have the same user and address, and this end makes room for one login.
            Subject::Both(..) if begun.count > 0 => begun.ended.notify_one(),
            _ => begun.ended.notify_waiters(),
        }
        if begun.count == 0 {
            self.under_way.remove(subject);
        }
    }

    /// Returns the logins of which one must end before another one may begin. `None` if there is
    /// room. As long as the user has not logged in from the address, all logins of the user that
    /// run count as failures.
    fn too_many(&self, user: &str, address: IpAddr) -> Option<&Begun> {
        let begun = |subject: Subject| self.under_way.get(&subject);
        let is_full = |begun: &&Begun| begun.count >= UNDER_WAY_MAX;
        let both = Subject::Both(address, user.to_owned());
        if self.records.get(&both).is_some() {
            return begun(both).filter(is_full);
        }
        let of_user = Subject::User(user.to_owned());
        let failures = self.records.get(&of_user).map_or(0, Record::recent);
        let may_fail =
            |begun: &&Begun| failures <= FREE_FAILURES && failures + begun.count > FREE_FAILURES;
        let of_address = begun(Subject::Address(address)).filter(is_full);
        of_address.or_else(|| begun(of_user).filter(may_fail))
    }

    fn fail(&mut self, subject: Subject) {
        let before = self.records.get(&subject).map_or(0, Record::recent);
        self.records.insert(subject, Record::new(before.saturating_add(1)));
    }

    /// Makes the next logins wait for a login that begins now, as if it had failed already.
    /// Otherwise somebody could try a password on each of many connections after a single pause.
    fn restart_pauses(&mut self, user: &str, address: IpAddr) {
        if self.records.get(&Subject::Both(address, user.to_owned())).is_some() {
            return;
        }
        for subject in [Subject::User(user.to_owned()), Subject::Address(address)] {
            let record = self.records.get(&subject).copied();
            if let Some(record) = record.filter(|record| record.recent() > FREE_FAILURES) {
                self.records.insert(subject, Record { pause_begin: Instant::now(), ..record });
            }
        }
    }

    fn pause(&self, user: &str, address: IpAddr) -> Duration {
        let left = |record: Option<&Record>, max| record.map_or(Duration::ZERO, |r| r.left(max));
        let both = self.records.get(&Subject::Both(address, user.to_owned()));
        if both.is_some() {
            return left(both, USER_PAUSE_MAX);
        }
        let address_max = match address.is_loopback() {
            true => USER_PAUSE_MAX,
            false => ADDRESS_PAUSE_MAX,
        };
        let of_user = self.records.get(&Subject::User(user.to_owned()));
        let of_address = self.records.get(&Subject::Address(address));
        left(of_user, USER_PAUSE_MAX).max(left(of_address, address_max))
    }
}

impl Record {
    /// Returns the record of a subject that has just logged in or failed to.
    fn new(failures: u32) -> Self {
        let now = Instant::now();
        Self { failures, last: now, pause_begin: now }
    }

    /// Returns the number of failures that are not forgotten yet.
    fn recent(&self) -> u32 {
        if self.last.elapsed() < MEMORY { self.failures } else { 0 }
    }

    /// Returns the rest of the pause.
    fn left(&self, max: Duration) -> Duration {
        let Some(doubled) = self.recent().checked_sub(FREE_FAILURES + 1) else {
            return Duration::ZERO;
        };
        let pause = PAUSE_MIN.saturating_mul(1 << doubled.min(16)).min(max);
        pause.saturating_sub(self.pause_begin.elapsed())
    }
}

impl Drop for Spare<'_> {
    fn drop(&mut self) {
        let Self(pauses, user, address) = *self;
        let mut spare = pauses.spare.lock();
        let users = spare.get_mut(&address).expect("the place is taken");
        let at = users.iter().position(|other| other == user).expect("the place is taken");
        users.swap_remove(at);
        if users.is_empty() {
            spare.remove(&address);
        }
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        let Self(pauses, subjects) = &*self;
        let mut tables = pauses.tables.lock();
        subjects.iter().for_each(|subject| tables.end(subject));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use futures_util::future::join_all;
    use futures_util::stream::FuturesUnordered;
    use futures_util::{FutureExt, StreamExt};

    use super::*;

    fn at(address: &str) -> IpAddr {
        address.parse().unwrap()
    }

    /// Returns the time that a login waits.
    async fn waits(pauses: &Pauses, user: &str, address: &str) -> Duration {
        let before = Instant::now();
        assert!(pauses.begin(user, at(address)).await.is_some());
        before.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_tries_many_passwords_before_the_first_one_has_failed() {
        let pauses = Pauses::new();
        let begin = || pauses.begin("jack", at("10.0.0.1"));
        let mut first: Vec<_> = join_all((0..=FREE_FAILURES).map(|_| begin())).await;
        assert!(begin().now_or_never().is_none(), "one login too many runs");
        // Others are not affected, and a login that ends makes room for the next one.
        assert!(waits(&pauses, "jill", "10.0.0.1").await.is_zero());
        first.pop();
        assert!(waits(&pauses, "jack", "10.0.0.1").await.is_zero());
        first.push(begin().await);
        // Once a login has succeeded, those that wait need no pause.
        let before = Instant::now();
        let (waited, ()) = tokio::join!(begin(), async {
            pauses.succeeded("jack", at("10.0.0.1"));
            first.pop();
        });
        assert!(waited.is_some() && before.elapsed().is_zero());
        // Clients that never finish do not keep others out.
        assert_eq!(waits(&pauses, "jack", "10.0.0.2").await.as_secs(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn each_login_that_ends_makes_room_for_one_that_waits() {
        let pauses = Pauses::new();
        pauses.succeeded("app", at("10.0.0.1"));
        let begin = || pauses.begin("app", at("10.0.0.1"));
        let mut running: Vec<_> = join_all((0..UNDER_WAY_MAX).map(|_| begin())).await;
        // Polls only the logins that are woken.
        let mut waiting: FuturesUnordered<_> = (0..3).map(|_| begin()).collect();
        assert!(waiting.next().now_or_never().is_none(), "one login too many runs");
        for _ in 0..3 {
            running.pop();
            running.push(waiting.next().now_or_never().flatten().expect("there is room for one"));
            assert!(waiting.next().now_or_never().is_none_or(|next| next.is_none()));
        }
        drop(running);
        assert!(pauses.tables.lock().under_way.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn no_login_misses_an_end_before_it_begins_to_wait() {
        let pauses = Pauses::new();
        pauses.succeeded("app", at("10.0.0.1"));
        let begin = || pauses.begin("app", at("10.0.0.1"));
        let mut running: Vec<_> = join_all((0..UNDER_WAY_MAX).map(|_| begin())).await;
        let refused = [(); 2].map(|()| pauses.tables.lock().try_begin("app", at("10.0.0.1")));
        running.truncate(running.len() - refused.len());
        for refused in refused {
            let Err(Wait::Others(ended)) = refused else { panic!("one login too many runs") };
            assert!(ended.now_or_never().is_some());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn logins_wait_longer_after_each_failure_up_to_a_limit() {
        let pauses = Pauses::new();
        let mut waited = Vec::new();
        for _ in 0..15 {
            waited.push(waits(&pauses, "jack", "10.0.0.1").await.as_millis());
            pauses.failed("jack", at("10.0.0.1"));
        }
        assert_eq!(waited[..6], [0; 6]);
        assert!(waited[6] >= 100 && waited[7] >= 200 && waited[8] >= 400);
        assert!((4000..4100).contains(&waited[14]));
        // A user's failures also count from other addresses, and an address's for other users.
        assert_eq!(waits(&pauses, "jack", "10.0.0.2").await.as_secs(), 1);
        assert!(waits(&pauses, "jill", "10.0.0.1").await.as_secs() > 1);
        assert!(waits(&pauses, "jill", "10.0.0.2").await.is_zero());
        tokio::time::advance(MEMORY).await;
        assert!(waits(&pauses, "jack", "10.0.0.1").await.is_zero());
    }

    #[tokio::test(start_paused = true)]
    async fn only_one_of_many_logins_passes_after_a_pause() {
        let pauses = Pauses::new();
        for _ in 0..20 {
            pauses.failed("jack", at("10.0.0.1"));
        }
        tokio::time::advance(ADDRESS_PAUSE_MAX).await;
        assert!(waits(&pauses, "jack", "10.0.0.1").await.is_zero());
        assert_eq!(waits(&pauses, "jill", "10.0.0.1").await.as_secs(), 4);
        assert!(waits(&pauses, "jack", "10.0.0.2").await.is_zero());
        assert_eq!(waits(&pauses, "jack", "10.0.0.3").await.as_secs(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn failures_of_others_do_not_delay_a_user_who_was_there_before() {
        let pauses = Pauses::new();
        pauses.succeeded("app", at("10.0.0.1"));
        for _ in 0..20 {
            pauses.failed("app", at("10.0.0.2"));
            pauses.failed("root", at("10.0.0.1"));
        }
        assert!(waits(&pauses, "app", "10.0.0.1").await.is_zero());
        assert!(!waits(&pauses, "app", "10.0.0.3").await.is_zero());
        for _ in 0..20 {
            pauses.failed("app", at("10.0.0.1"));
        }
        assert!(!waits(&pauses, "app", "10.0.0.1").await.is_zero());
    }

    #[tokio::test(start_paused = true)]
    async fn few_logins_wait_at_a_time_but_all_of_this_machine() {
        let pauses = Pauses::new();
        for _ in 0..20 {
            pauses.failed("root", at("10.0.0.1"));
            pauses.failed("root", at("127.0.0.1"));
        }
        let places = |address| (0..=WAITING_MAX).map(|_| pauses.place(at(address))).collect();
        let taken: Vec<Option<Taken>> = places("10.0.0.1");
        assert!(taken[WAITING_MAX - 1].is_some() && taken[WAITING_MAX].is_none());
        let users: Vec<_> = (0..2 * SPARE_MAX).map(|number| number.to_string()).collect();
        let begun = join_all(users.iter().map(|user| pauses.begin(user, at("10.0.0.1")))).await;
        assert_eq!(begun.into_iter().flatten().count(), SPARE_MAX);
        assert!(pauses.spare.lock().is_empty());
        drop(taken);
        assert!(pauses.begin("root", at("10.0.0.1")).await.is_some());
        let taken: Vec<Option<Taken>> = places("127.0.0.1");
        assert!(taken.iter().all(Option::is_some));
        pauses.failed("root", at("127.0.0.1"));
        assert_eq!(waits(&pauses, "root", "127.0.0.1").await.as_secs(), 1);
    }

    #[test]
    fn a_client_cannot_escape_with_another_address_of_its_network() {
        assert_eq!(network(at("fd00::1:2:3:4")), network(at("fd00::ffff")));
        assert_ne!(network(at("fd00:0:0:1::1")), network(at("fd00::1")));
        assert_eq!(network(at("::ffff:10.0.0.1")), at("10.0.0.1"));
        assert_eq!(network(at("::1")), at("::1"));
    }
}
