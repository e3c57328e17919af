//! Folders with documents: on three frontends, beside a frontend's own folders, without keys, and
//! on disks that are full or read-only.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use quorate::documents::{Documents, Stores};
use quorate::types::{ClusterId, Generation};
use quorate_tests::{Cluster, Ended, Frontend};
use quorate_wire::errors;
use tokio::time::Instant;

#[test]
fn a_folder_is_claimed_only_if_every_frontend_sees_it() {
    let mut cluster = Cluster::start(3);
    let [leader, away, other] = cluster.leader_and_followers();
    let folder = crate::folder();
    let marker = folder.path().join("lake/.quorate.json");
    let claim =
        format!("ALTER SYSTEM TAKE OVER WAREHOUSE 'file://{}/lake'", folder.path().display());
    cluster.frontends[away].stop();
    let missing = cluster.frontends[away].address();
    let refused = cluster.frontends[leader].mariadb().error(&claim, "every frontend must see");
    assert!(refused.contains(&missing), "{refused}");
    cluster.frontends[away].start_and_wait();
    cluster.frontends[other].mariadb().ok(&claim);
    assert!(marker.exists());
    cluster.frontends[away].mariadb().ok(&claim);
}

fn create_catalog(warehouse: &str) -> String {
    format!(
        "CREATE EXTERNAL CATALOG lake PROPERTIES \
         ('type' = 'iceberg', 'iceberg.catalog.warehouse' = '{warehouse}')"
    )
}

#[test]
fn a_warehouse_never_overlaps_the_folders_of_any_frontend() {
    let dir = crate::folder();
    let at = |path: &str| dir.path().join(path);
    for folder in ["conf", "run"] {
        std::fs::create_dir(at(folder)).expect("a test may create folders");
    }
    std::fs::write(at("conf/keys"), "").expect("a test may write files");
    let cluster = Cluster::start_prepared(dir.path(), 2, None, |number, frontend| {
        frontend.configure("storage_keys_file", at("run/../conf/keys").display());
        if number == 1 {
            frontend.configure("pid_dir", at("run").display());
        }
    });
    std::os::unix::fs::symlink(at("fe1/meta"), at("link")).expect("a test may create links");
    let client = cluster.frontends[0].mariadb();
    let create = |path: &str| create_catalog(&format!("file://{}", at(path).display()));
    for path in ["fe1", "fe1/meta", "fe1/meta/new/lake", "link/lake", "fe2/meta", "conf", "run"] {
        client.error(&create(path), "overlaps");
        assert!(!at(path).join(".quorate.json").exists(), "{path}");
    }
    client.ok(&create("fe1/meta2"));
}

/// Starts a server on loopback that refuses every request. Returns its address and the number of
/// its requests.
fn refusing_server() -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = listener.local_addr().expect("it has an address").to_string();
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            count.fetch_add(1, Ordering::Relaxed);
            let _ = stream.read(&mut [0; 4096]);
            let answer = "HTTP/1.1 404 Not Found\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
            let _ = stream.write_all(answer.as_bytes());
        }
    });
    (address, requests)
}

#[test]
fn without_keys_the_metadata_service_of_a_cloud_is_asked_unless_that_is_forbidden() {
    for (disabled, is_allowed, is_asked) in
        [("true", true, false), ("false", false, false), ("false", true, true)]
    {
        let (dir, (address, requests)) = (crate::folder(), refusing_server());
        let mut frontend = Frontend::new(dir.path(), None, None);
        // All stores and all metadata services are this server.
        for name in ["GCE_METADATA_HOST", "GCE_METADATA_IP"] {
            frontend.set_environment(name, &address);
        }
        for name in [
            "AWS_ENDPOINT_URL",
            "AWS_METADATA_ENDPOINT",
            "GOOGLE_BASE_URL",
            "AZURE_ENDPOINT",
            "AZURE_MSI_ENDPOINT",
        ] {
            frontend.set_environment(name, &format!("http://{address}"));
        }
        frontend.set_environment("AZURE_STORAGE_ACCOUNT_NAME", "account");
        // The library also looks for keys of Google Cloud there.
        frontend.set_environment("HOME", &dir.path().to_string_lossy());
        frontend.set_environment("AWS_EC2_METADATA_DISABLED", disabled);
        frontend.configure("storage_keys_from_metadata", is_allowed);
        frontend.start_and_wait();
        for warehouse in ["s3://b/lake", "gs://b/lake", "az://b/lake"] {
            let error = frontend.mariadb().error(&create_catalog(warehouse), "ERROR 1429");
            assert_eq!(error.contains("forbids asking the metadata service"), !is_asked, "{error}");
            assert_eq!(requests.swap(0, Ordering::Relaxed) > 0, is_asked, "{warehouse}");
        }
    }
}

/// A small file system in memory. Unmounted when dropped.
struct SmallDisk(PathBuf);

/// Mounts a file system in memory, or changes a mounted one. Needs root.
fn mount(path: &Path, options: &str) {
    let mut mount = Command::new("mount");
    mount.args(["-t", "tmpfs", "-o", options, "tmpfs"]).arg(path);
    Ended::of(&mut mount).expect(0, &[]);
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[tokio::test]
async fn a_full_disk_and_a_read_only_one_refuse_documents_and_keep_the_others() {
    let folder = crate::folder();
    mount(folder.path(), "size=64k");
    let _disk = SmallDisk(folder.path().to_owned());
    let lake = format!("file://{}", folder.path().display());
    let stores = Arc::new(Stores::new(std::iter::empty(), None));
    let documents = Documents::new(stores, (ClusterId(1), Generation(1)), 1, 0);
    let deadline = Instant::now() + Duration::from_secs(20);
    documents.claim(&lake, deadline).await.expect("the disk is empty");
    let document =
        |name: &str, bytes: usize| vec![(format!("{lake}/{name}"), vec![7; bytes].into())];
    documents.write(document("1", 1000), deadline).await.expect("the disk has space");

    let full = documents.write(document("2", 100_000), deadline).await.expect_err("it is full");
    assert!(errors::STORAGE_UNREACHABLE.is(&full), "{full}");
    assert!(full.message.contains("No space left"), "{full}");
    documents.write(document("3", 1000), deadline).await.expect("the failed write left nothing");

    mount(folder.path(), "remount,ro");
    let refused = documents.write(document("4", 1), deadline).await.expect_err("it is read-only");
    assert!(errors::STORAGE_UNREACHABLE.is(&refused), "{refused}");
    assert!(refused.message.contains("Read-only"), "{refused}");
    let all = ["1", "2", "3", "4"].map(|name| format!("{lake}/{name}"));
    let found = documents.read(&all, deadline).await.expect("the disk can be read");
    let sizes: Vec<_> =
        found.iter().map(|found| found.as_ref().map(|content| content.len())).collect();
    assert_eq!(sizes, [Some(1000), None, Some(1000), None]);
}
