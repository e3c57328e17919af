//! The operations of Iceberg's REST protocol, as metrics and logs name them. The server knows no
//! protocol of a module, so the program supplies the names, as it supplies the catalog.

use quorate::session::trace::NamedRoute;

/// The routes. They are tried in this order, so the most frequent ones come first.
pub const ICEBERG: &[NamedRoute] = &[
    NamedRoute::new("load_table", "GET", "/v1/*/namespaces/*/tables/*"),
    NamedRoute::new("commit_table", "POST", "/v1/*/namespaces/*/tables/*"),
    NamedRoute::new("config", "GET", "/v1/config"),
    NamedRoute::new("list_namespaces", "GET", "/v1/*/namespaces"),
    NamedRoute::new("create_namespace", "POST", "/v1/*/namespaces"),
    NamedRoute::new("load_namespace", "GET", "/v1/*/namespaces/*"),
    NamedRoute::new("namespace_exists", "HEAD", "/v1/*/namespaces/*"),
    NamedRoute::new("drop_namespace", "DELETE", "/v1/*/namespaces/*"),
    NamedRoute::new("set_properties", "POST", "/v1/*/namespaces/*/properties"),
    NamedRoute::new("list_tables", "GET", "/v1/*/namespaces/*/tables"),
    NamedRoute::new("create_table", "POST", "/v1/*/namespaces/*/tables"),
    NamedRoute::new("table_exists", "HEAD", "/v1/*/namespaces/*/tables/*"),
    NamedRoute::new("drop_table", "DELETE", "/v1/*/namespaces/*/tables/*"),
    NamedRoute::new("register_table", "POST", "/v1/*/namespaces/*/register"),
    NamedRoute::new("rename_table", "POST", "/v1/*/tables/rename"),
    NamedRoute::new("report_metrics", "POST", "/v1/*/namespaces/*/tables/*/metrics"),
    NamedRoute::new("commit_transaction", "POST", "/v1/*/transactions/commit"),
    NamedRoute::new("list_views", "GET", "/v1/*/namespaces/*/views"),
    NamedRoute::new("create_view", "POST", "/v1/*/namespaces/*/views"),
    NamedRoute::new("load_view", "GET", "/v1/*/namespaces/*/views/*"),
    NamedRoute::new("view_exists", "HEAD", "/v1/*/namespaces/*/views/*"),
    NamedRoute::new("commit_view", "POST", "/v1/*/namespaces/*/views/*"),
    NamedRoute::new("drop_view", "DELETE", "/v1/*/namespaces/*/views/*"),
    NamedRoute::new("register_view", "POST", "/v1/*/namespaces/*/register-view"),
    NamedRoute::new("rename_view", "POST", "/v1/*/views/rename"),
    NamedRoute::new("unregister_table", "POST", "/v1/*/namespaces/*/tables/*/unregister"),
    NamedRoute::new("load_credentials", "GET", "/v1/*/namespaces/*/tables/*/credentials"),
    NamedRoute::new("sign", "POST", "/v1/*/namespaces/*/tables/*/sign"),
    NamedRoute::new("token", "POST", "/v1/oauth/tokens"),
];
