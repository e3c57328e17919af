//! Locks with expiry and fencing tokens. `README.md` lists the requests.
//!
//! A lease ends by the clock of the log, which is the same on every frontend. Its job only removes
//! the row afterwards, so a job that is late changes no answer.
//!
//! The feature `v2` builds version 0.2.0, whose schema 2 also counts the renewals of a lease. It
//! reads the rows of schema 1 while it migrates them in steps.

mod request;
#[cfg(test)]
mod tests;

use quorate_guest::*;

pub use request::{Change, Command};

/// The number of leases in one step of `check` or `migrate`.
const PAGE_ROWS: u32 = 256;
const SECOND_US: u64 = 1_000_000;

/// The leases by name, also those that have ended and wait for their job.
const LEASES: Table<String, Lease> = Table::new(1);
/// The last fencing token, under the key 0.
const LAST_TOKEN: Table<u8, u64> = Table::new(2);
/// The leases that have ended without a release, by name.
const EXPIRED: Topic<Lease> = Topic::new("expired");

const RELATIONS: &[TableRelation] = &[table_relation!("lease", "leases", LEASES,
    |name, lease, context| {
        name: Text = name,
        holder: Text = lease.holder,
        token: UInt = lease.token,
        expires_us: UInt = lease.expires_us,
        renewals: UInt = lease.renewals,
    } where lease.expires_us > context.time_us
)];

/// The right of one holder to a name, for some time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lease {
    /// The text by which the holder has named itself.
    pub holder: String,
    /// The fencing token. It is greater than that of every earlier lease.
    pub token: u64,
    /// The end, in microseconds since 1970.
    pub expires_us: u64,
    /// The number of renewals. `None` in schema 1.
    pub renewals: Option<u64>,
}
versioned!(struct Lease { 1 = { holder, token, expires_us, renewals } });

/// The state machine, with its schema.
pub struct Leases<const SCHEMA: u32>;

/// Returns the lease on a name, unless it has ended.
fn held(context: &Context, store: &dyn ReadStore, name: &String) -> Result<Lease, Failure> {
    let lease = LEASES.get(store, name).filter(|lease| lease.expires_us > context.time_us);
    lease.ok_or_else(|| Failure::of(errors::NOT_FOUND, format!("nobody holds the lease '{name}'")))
}

impl<const SCHEMA: u32> Machine for Leases<SCHEMA> {
    type Command = Command;

    fn describe() -> Description {
        let version = if SCHEMA == 1 { env!("CARGO_PKG_VERSION") } else { "0.2.0" };
        Description {
            migrates_from: (1..SCHEMA).collect(),
            serves: (1..SCHEMA).collect(),
            statements: request::statements(),
            relations: RELATIONS.iter().map(TableRelation::describe).collect(),
            ..Description::new("lease", version, SCHEMA)
        }
    }

    fn evaluate(
        _: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        _: &[Document],
    ) -> Result<Evaluation<Command>, Failure> {
        let is_http = matches!(request, Request::Http(_));
        Ok(match request::parse(request)? {
            (name, Some(change)) => Evaluation::Command(Command { name, change, is_http }),
            (name, None) => {
                Evaluation::Reply(request::answer(held(context, store, &name)?, is_http))
            }
        })
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        Command { name, change, is_http }: Command,
    ) -> Result<Reply, Failure> {
        let end = |seconds: u32| context.time_us + u64::from(seconds) * SECOND_US;
        let taken = |lease: Lease| {
            let (holder, left) = (lease.holder, lease.expires_us - context.time_us);
            let left = left.div_ceil(SECOND_US);
            Failure::of(
                errors::CONFLICT,
                format!("'{holder}' holds the lease '{name}' for {left} s"),
            )
        };
        let lease = match (change, held(context, store, &name)) {
            (Change::Acquire { holder, seconds }, Err(_)) => {
                let token = LAST_TOKEN.get(store, &0).unwrap_or(0) + 1;
                LAST_TOKEN.put(store, &0, &token);
                Lease {
                    holder,
                    token,
                    expires_us: end(seconds),
                    renewals: (SCHEMA > 1).then_some(0),
                }
            }
            (Change::Renew { token, seconds }, Ok(lease)) if token == lease.token => {
                let renewals = (SCHEMA > 1).then(|| lease.renewals.unwrap_or(0) + 1);
                // A repeated request must not end the lease before a time that was promised.
                Lease { expires_us: end(seconds).max(lease.expires_us), renewals, ..lease }
            }
            (Change::Release { token }, Ok(lease)) if token == lease.token => {
                LEASES.delete(store, &name);
                store.delete_job(name.as_bytes());
                return Ok(request::answer(
                    Lease { expires_us: context.time_us, ..lease },
                    is_http,
                ));
            }
            (_, Ok(lease)) => return Err(taken(lease)),
            (_, Err(free)) => return Err(free),
        };
        LEASES.put(store, &name, &lease);
        store.put_job(&Job { key: name.into(), due_us: lease.expires_us, payload: Vec::new() });
        Ok(request::answer(lease, is_http))
    }

    /// Removes a lease that has ended. Each change of a lease replaces its job.
    fn run_job(
        _: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        _: &[u8],
    ) -> Result<(), Failure> {
        let name = String::from_utf8_lossy(key).into_owned();
        if let Some(lease) = LEASES.get(store, &name) {
            LEASES.delete(store, &name);
            EXPIRED.emit(store, name, &lease);
        }
        Ok(())
    }

    fn scan(
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
        _: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        TableRelation::scan(RELATIONS, context, store, name, cursor)
    }

    fn migrate(
        store: &mut dyn WriteStore,
        _: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        let page = LEASES.page(store, cursor, PAGE_ROWS);
        for (name, lease) in page.entries {
            LEASES.put(store, &name, &Lease { renewals: lease.renewals.or(Some(0)), ..lease });
        }
        Ok(page.next)
    }

    /// Finds the leases whose token a later lease could get again.
    fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        let last = LAST_TOKEN.get(store, &0).unwrap_or(0);
        let page = LEASES.page(store, cursor, PAGE_ROWS);
        let wrong = page.entries.iter().filter(|(_, lease)| lease.token > last);
        let findings = wrong.map(|(name, lease)| Finding {
            severity: Severity::Error,
            key: LEASES.stored_key(name),
            note: format!("'{name}' has the token {}, but the last one is {last}", lease.token),
        });
        Ok(CheckPage { findings: findings.collect(), next: page.next })
    }
}

#[cfg(not(feature = "v2"))]
quorate_guest::export!(Leases<1>);
#[cfg(feature = "v2")]
quorate_guest::export!(Leases<2>);
