//! A frontend keeps running and writing, however many connections others open.

use std::net::TcpStream;

use quorate_tests::{Frontend, eventually};

#[test]
fn idle_connections_leave_file_descriptors_for_the_log() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    frontend.limit_descriptors(400);
    frontend.start_and_wait();
    let ports = [frontend.http_port(), frontend.edit_log_port()];
    let connect = |number: usize| TcpStream::connect(("127.0.0.1", ports[number % 2])).ok();
    let idle: Vec<_> = (0..600).filter_map(connect).collect();
    assert!(idle.len() > 400, "only {} connections were opened", idle.len());
    // Connections without data end after ten seconds.
    eventually("there are places for clients again", || {
        assert!(frontend.runs(), "the frontend ended; its log:\n{}", frontend.log());
        frontend.mariadb().run("CREATE DATABASE IF NOT EXISTS still_written").ok()
    });
    drop(idle);
    frontend.stop();
}
