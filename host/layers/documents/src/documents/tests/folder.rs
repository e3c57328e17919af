//! Documents in folders on a real disk.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::TryStreamExt;
use futures_util::future::{BoxFuture, ready};
use parking_lot::Mutex;
use quorate_wire::errors;

use super::{at, cluster, discarded, read, soon};
use crate::documents::{DocumentStore, Documents, Peers, StoreErrorKind, Stores};

fn disk() -> Arc<Stores> {
    Arc::new(Stores::new(std::iter::empty(), None))
}

fn url(path: &Path) -> String {
    format!("file://{}", path.display())
}

/// Other frontends, of which some do not see a folder when they are asked first.
struct Others(Mutex<Vec<String>>);

impl Peers for Others {
    fn strangers(
        &self,
        _folder: &str,
        _number: u32,
        _content: Bytes,
        _deadline: tokio::time::Instant,
    ) -> BoxFuture<'_, Vec<String>> {
        ready(std::mem::take(&mut *self.0.lock())).boxed()
    }
}

fn others(names: &[&str]) -> Arc<Others> {
    Arc::new(Others(Mutex::new(names.iter().map(|name| name.to_string()).collect())))
}

async fn write(documents: &Documents, url: String) -> Result<(), quorate_wire::Failure> {
    documents.write(vec![(url, "a".into())], soon()).await.map(drop)
}

#[tokio::test]
async fn a_folder_that_a_frontend_does_not_see_is_not_claimed() {
    let folder = tempfile::tempdir().unwrap();
    let lake = url(folder.path());
    let alone = cluster(1, disk()).with_peers(others(&["fe2:9010 (it has no such directory)"]));
    let refused = alone.claim(&lake, soon()).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&refused), "{refused}");
    assert!(refused.message.contains("fe2:9010"), "{refused}");
    assert!(fs::read_dir(folder.path()).unwrap().next().is_none());
    assert!(write(&alone, format!("{lake}/1")).await.is_err(), "there is no marker");
    cluster(1, disk()).with_peers(others(&[])).claim(&lake, soon()).await.unwrap();
    write(&alone, format!("{lake}/1")).await.unwrap();
}

#[tokio::test]
async fn a_folder_can_be_claimed_again_at_once_after_a_claim_has_failed() {
    let folder = tempfile::tempdir().unwrap();
    let lake = url(folder.path());
    let documents = cluster(1, disk()).with_peers(others(&["fe2:9010 (it does not answer)"]));
    documents.claim(&lake, soon()).await.unwrap_err();
    documents.claim(&lake, soon()).await.unwrap();
    write(&documents, format!("{lake}/1")).await.unwrap();
}

/// Another frontend, which claims a folder while it is asked about it.
struct Hasty(Documents);

impl Peers for Hasty {
    fn strangers(
        &self,
        folder: &str,
        _number: u32,
        _content: Bytes,
        _deadline: tokio::time::Instant,
    ) -> BoxFuture<'_, Vec<String>> {
        let folder = folder.to_owned();
        let claim = async move {
            self.0.claim(&folder, soon()).await.unwrap();
            vec!["fe3:9010 (it does not answer)".to_owned()]
        };
        claim.boxed()
    }
}

#[tokio::test]
async fn a_failed_claim_takes_no_folder_from_another_frontend() {
    let folder = tempfile::tempdir().unwrap();
    let (lake, other) = (url(folder.path()), cluster(1, disk()));
    let documents = cluster(1, disk()).with_peers(Arc::new(Hasty(other.clone())));
    documents.claim(&lake, soon()).await.unwrap_err();
    discarded(&documents).await;
    write(&other, format!("{lake}/1")).await.unwrap();
}

#[tokio::test]
async fn a_folder_that_is_no_longer_mounted_is_an_error_and_not_empty() {
    let folder = tempfile::tempdir().unwrap();
    let (mount, away) = (folder.path().join("mount"), folder.path().join("away"));
    let documents = cluster(1, disk());
    let lake = url(&mount);
    documents.claim(&lake, soon()).await.unwrap();
    assert_eq!(read(&documents, &format!("{lake}/t/1")).await.unwrap(), None);
    fs::rename(&mount, &away).unwrap();
    fs::create_dir(&mount).unwrap();
    let unread = read(&documents, &format!("{lake}/t/1")).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&unread), "{unread}");
    let unwritten = write(&documents, format!("{lake}/t/1")).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&unwritten), "{unwritten}");
    assert!(documents.problem().unwrap().contains(&lake));
    assert_eq!(fs::read_dir(&mount).unwrap().count(), 0);
    fs::remove_dir(&mount).unwrap();
    fs::rename(&away, &mount).unwrap();
    write(&documents, format!("{lake}/t/1")).await.unwrap();
    assert_eq!(documents.problem(), None);
}

#[tokio::test]
async fn the_first_write_after_a_takeover_or_an_unmount_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let (mount, away) = (folder.path().join("mount"), folder.path().join("away"));
    let (lake, one, other) = (url(&mount), cluster(1, disk()), cluster(2, disk()));
    one.claim(&lake, soon()).await.unwrap();
    write(&one, format!("{lake}/t/1")).await.unwrap();
    other.take_over(&lake, soon()).await.unwrap();
    let refused = write(&one, format!("{lake}/t/2")).await.unwrap_err();
    assert!(errors::OTHER_OWNER.is(&refused), "{refused}");

    // Another frontend of the first cluster takes the folder back, and then does so again.
    for name in ["3", "4"] {
        other.take_over(&lake, soon()).await.unwrap();
        cluster(1, disk()).take_over(&lake, soon()).await.unwrap();
        write(&one, format!("{lake}/t/{name}")).await.unwrap();
    }
    assert_eq!(fs::read_dir(mount.join("t")).unwrap().count(), 3);

    fs::rename(&mount, away).unwrap();
    let refused = write(&one, format!("{lake}/t/5")).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&refused), "{refused}");
    assert!(!mount.exists());
}

#[tokio::test]
async fn a_refused_write_leaves_no_partial_file() {
    let (store, folder) = (disk(), tempfile::tempdir().unwrap());
    let location = at(&url(&folder.path().join("1")));
    store.create(&location, "first".into()).await.unwrap();
    let refused = store.create(&location, "second".into()).await.unwrap_err();
    assert_eq!(refused.kind, StoreErrorKind::Exists, "{refused}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    assert_eq!(store.get(&location).await.unwrap().unwrap(), "first");
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_named_pipe_is_no_document() {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
    assert_eq!(disk().get(&at(&url(&pipe))).await, Ok(None));
}

#[tokio::test]
async fn nothing_is_written_while_a_later_marker_cannot_be_read() {
    let folder = tempfile::tempdir().unwrap();
    let documents = cluster(1, disk());
    documents.claim(&url(folder.path()), soon()).await.unwrap();
    let marker = folder.path().join(".quorate-2.json");
    // A file without permission would be readable for root.
    symlink(&marker, &marker).unwrap();
    let refused = write(&documents, url(&folder.path().join("1"))).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&refused), "{refused}");
    fs::remove_file(marker).unwrap();
    write(&documents, url(&folder.path().join("1"))).await.unwrap();
}

#[tokio::test]
async fn a_symbolic_link_does_not_lead_out_of_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    let (lake, secret) = (folder.path().join("lake"), folder.path().join("secret"));
    fs::create_dir(&secret).unwrap();
    fs::write(secret.join("key"), "x").unwrap();
    let documents = cluster(1, disk());
    documents.claim(&url(&lake), soon()).await.unwrap();
    symlink(&secret, lake.join("link")).unwrap();
    symlink(secret.join("key"), lake.join("key")).unwrap();
    for name in ["link/key", "key"] {
        let refused = read(&documents, &url(&lake.join(name))).await.unwrap_err();
        assert!(errors::INVALID_ARGUMENT.is(&refused), "{refused}");
    }
    let refused = write(&documents, url(&lake.join("link/new/1"))).await.unwrap_err();
    assert!(errors::INVALID_ARGUMENT.is(&refused), "{refused}");
    assert_eq!(fs::read_dir(&secret).unwrap().count(), 1);
    fs::create_dir(lake.join("real")).unwrap();
    symlink(lake.join("real"), lake.join("inner")).unwrap();
    write(&documents, url(&lake.join("inner/1"))).await.unwrap();
    // The claimed folder itself may be a link.
    symlink(&lake, folder.path().join("alias")).unwrap();
    write(&documents, url(&folder.path().join("alias/t/1"))).await.unwrap();
}

#[tokio::test]
async fn a_disk_that_takes_no_document_is_named_with_the_reason() {
    let (store, folder) = (disk(), tempfile::tempdir().unwrap());
    fs::write(folder.path().join("file"), "").unwrap();
    let inside = at(&url(&folder.path().join("file/1")));
    let refused = store.create(&inside, "x".into()).await.unwrap_err();
    assert_eq!(refused.kind, StoreErrorKind::Refused, "{refused}");
    fs::set_permissions(folder.path(), Permissions::from_mode(0o500)).unwrap();
    let documents = cluster(1, store);
    // `/proc` refuses new files even to root.
    for place in [url(folder.path()), "file:///proc/lake".to_owned()] {
        let claimed = documents.claim(&place, soon()).await;
        if rustix::process::geteuid().is_root() && !place.contains("/proc") {
            continue;
        }
        let refused = claimed.unwrap_err();
        assert!(errors::STORAGE_UNREACHABLE.is(&refused), "{refused}");
        assert!(refused.message.contains(&place), "{refused}");
    }
}

#[tokio::test]
async fn a_listing_has_documents_of_all_depths_with_their_sizes() {
    let folder = tempfile::tempdir().unwrap();
    let lake = url(folder.path());
    let documents = cluster(1, disk());
    documents.claim(&lake, soon()).await.unwrap();
    for name in ["1", "a/b/c 1", "a%20b"] {
        write(&documents, format!("{lake}/t/{name}")).await.unwrap();
    }
    let listed = disk().list(&at(&format!("{lake}/t")));
    let mut listed: Vec<_> = listed.try_collect().await.unwrap();
    listed.sort_by(|one, other| one.location.cmp(&other.location));
    let found: Vec<_> = listed.iter().map(|l| (l.location.to_string(), l.bytes)).collect();
    let wanted = ["1", "a%20b", "a/b/c 1"].map(|name| (format!("{lake}/t/{name}"), 1));
    assert_eq!(found, wanted);
    assert!(listed.iter().all(|listed| listed.created_us > 1_700_000_000_000_000));
}

#[tokio::test]
async fn a_location_with_a_slash_and_no_content_makes_a_folder_that_stays() {
    let folder = tempfile::tempdir().unwrap();
    let (lake, documents) = (folder.path().join("lake"), cluster(1, disk()));
    documents.claim(&url(&lake), soon()).await.unwrap();
    let make = |name: &str| {
        documents.write(vec![(format!("{}/{name}/", url(&lake)), Bytes::new())], soon())
    };
    for _ in 0..2 {
        documents.discard(make("t/data").await.unwrap());
        discarded(&documents).await;
        assert_eq!(fs::read_dir(lake.join("t/data")).unwrap().count(), 0);
    }
    symlink(folder.path(), lake.join("link")).unwrap();
    assert!(errors::INVALID_ARGUMENT.is(&make("link/out").await.unwrap_err()));
    assert!(errors::CONFLICT.is(&make(".quorate.json").await.unwrap_err()));
}

#[tokio::test]
async fn a_document_may_have_256_mib_and_a_larger_one_is_refused_for_good() {
    let folder = tempfile::tempdir().unwrap();
    let (file, documents) = (folder.path().join("1"), cluster(1, disk()));
    documents.claim(&url(folder.path()), soon()).await.unwrap();
    let large = fs::File::create(&file).unwrap();
    large.set_len((256 << 20) + 1).unwrap();
    let refused = read(&documents, &url(&file)).await.unwrap_err();
    assert!(errors::TOO_LARGE.is(&refused) && refused.message.contains("expire"), "{refused}");
    large.set_len(256 << 20).unwrap();
    assert_eq!(read(&documents, &url(&file)).await.unwrap().unwrap().len(), 256 << 20);
}

#[tokio::test]
async fn a_folder_is_empty_only_without_any_file_or_link_and_on_a_mounted_disk() {
    let dir = tempfile::tempdir().unwrap();
    let (lake, documents) = (dir.path().join("lake"), cluster(1, disk()));
    documents.claim(&url(&lake), soon()).await.unwrap();
    let is_empty = async |path: &Path| documents.is_empty_folder(&url(path), soon()).await;
    for name in ["bare", "odd", "linking"] {
        fs::create_dir_all(lake.join(name).join("data")).unwrap();
        assert!(is_empty(&lake.join(name)).await, "{name}");
    }
    fs::write(lake.join("odd/data/a#1"), "").unwrap();
    symlink("nowhere", lake.join("linking/data/broken")).unwrap();
    symlink("bare", lake.join("alias")).unwrap();
    for name in ["odd", "linking", "alias", "alias/new", ".quorate.json"] {
        assert!(!is_empty(&lake.join(name)).await, "{name}");
    }
    assert!(!is_empty(&dir.path().join("outside")).await);
    assert_eq!(documents.problem(), None);
    assert!(is_empty(&lake.join("new")).await);
    fs::rename(&lake, dir.path().join("away")).unwrap();
    assert!(!is_empty(&lake.join("new")).await);
}

#[tokio::test]
async fn a_large_document_is_not_loaded_without_the_memory_for_it() {
    type Meter = Box<dyn FnMut(usize) -> Result<(), quorate_wire::Failure> + Send + Sync>;
    fn refusal(bytes: usize) -> quorate_wire::Failure {
        quorate_wire::Failure::of(errors::OUT_OF_MEMORY, bytes.to_string())
    }
    fn meter() -> Meter {
        Box::new(|bytes| Err(refusal(bytes)))
    }
    let folder = tempfile::tempdir().unwrap();
    let lake = url(folder.path());
    let documents = cluster(1, disk()).with_peers(others(&[]));
    let documents = documents.with_charge(Arc::new(|content: Bytes| content), Arc::new(meter));
    documents.claim(&lake, soon()).await.unwrap();
    fs::write(folder.path().join("small"), "a").unwrap();
    fs::write(folder.path().join("large"), vec![0; 2 << 20]).unwrap();

    assert_eq!(read(&documents, &format!("{lake}/small")).await, Ok(Some("a".into())));
    assert_eq!(read(&documents, &format!("{lake}/large")).await, Err(refusal(2 << 20)));
}
