//! Tests that run the built programs: frontends, mostly as a cluster with the `mariadb` client, and
//! the simulation.

mod access;
mod accounts;
mod alerts;
mod backup;
mod backup_places;
mod backup_schedule;
mod bench;
mod beside;
mod catalog;
mod catalog_limits;
mod claims;
mod cleanup;
mod commands;
mod component;
mod connections;
mod conversation;
mod counters;
mod crashes;
mod daemon;
mod damage;
mod deploy_guide;
mod disk_faults;
mod disk_full;
mod divergence;
mod documents;
mod dump;
mod endurance;
mod engines;
mod failover;
mod follow_ups;
mod format2;
mod greedy;
mod hot_swap;
mod identity;
mod initial_members;
mod join_token;
mod joining;
mod lake;
mod lake_alter;
mod lake_care;
mod lake_faults;
mod lake_guide;
mod lake_moments;
mod lake_workers;
mod lake_writers;
mod lifecycle;
mod logs;
mod membership;
mod module_guide;
mod module_loop;
mod module_new;
mod observers;
mod old_modules;
mod outsiders;
mod own_rules;
mod package;
mod prove;
mod providers;
mod readiness;
mod recover;
mod refusals;
mod releases;
mod repair_guide;
mod rest;
mod routing;
mod secure_clients;
mod sessions;
mod settings;
mod shadow;
mod sim;
mod start;
mod strangers;
mod subscribe;
mod tls;
mod tools;
mod traps;
mod trino;
mod turns;
mod verify;
mod visible;

/// Creates a temporary folder. It is removed when the returned value is dropped.
fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a test may create folders")
}
