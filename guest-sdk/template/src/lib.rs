//! A service for Quorate. Each function with `#[command]` or `#[query]` is a statement, such as
//! `CALL get('greeting')`, and a route, such as `POST /modules/my-module/get`.

use quorate_guest::*;

/// Stores texts under names.
#[service]
mod entries {
    use super::*;

    /// The maximum length of a name, in bytes.
    const NAME_BYTES_MAX: usize = 64;

    /// The entries, by name. SELECT reads them as `my_module.entries`.
    #[table(name)]
    const ENTRIES: Table<String, Entry> = Table::new(1);
    /// The name of an entry that has changed.
    const CHANGED: LiveTopic<String> = LiveTopic::new("changed");

    #[derive(Data, Codec)]
    struct Entry {
        text: String,
        /// The log sequence number of the last change.
        changed_lsn: u64,
    }

    /// Stores a text under a name.
    #[command]
    fn put(
        context: &Context,
        store: &mut dyn WriteStore,
        name: String,
        text: String,
    ) -> Result<(), Failure> {
        if name.len() > NAME_BYTES_MAX {
            let message = format!("the name has {} bytes, at most {NAME_BYTES_MAX}", name.len());
            return Err(Failure::of(errors::TOO_LONG, message));
        }
        ENTRIES.put(store, &name, &Entry { text, changed_lsn: context.lsn });
        CHANGED.publish(store, &name);
        Ok(())
    }

    /// Returns the entry with a name, if there is one.
    #[query]
    fn get(store: &dyn ReadStore, name: String) -> Option<Entry> {
        ENTRIES.get(store, &name)
    }
}

export!(entries::Module);

#[cfg(test)]
mod tests;
