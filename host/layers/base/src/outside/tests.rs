//! Calls services and proxies on loopback.

#![allow(clippy::unwrap_used)]

use tokio::net::TcpListener;

use super::*;
use crate::testing::service::Service;

async fn get(options: Options, url: &str) -> Result<Vec<u8>, CallError> {
    let client = Client::new(options)?;
    Ok(client.fetch(client.request(Method::GET, url), 100).await?.1)
}

#[tokio::test]
async fn only_a_request_that_is_safe_to_repeat_is_sent_again_after_a_closed_connection() {
    for (method, header, is_safe) in [
        (Method::GET, "accept", true),
        (Method::DELETE, "accept", true),
        (Method::PUT, "accept", true),
        (Method::PUT, "if-none-match", false),
        (Method::POST, "accept", false),
    ] {
        let service = Service::start("ok").await;
        let client = Client::new(service.options()).unwrap();
        let (url, mut failed) = (format!("http://{}", service.address), 0);
        for _ in 0..10 {
            let request = client.request(method.clone(), &url).header(header, "*");
            failed += usize::from(client.fetch(request, 100).await.is_err());
        }
        let is_repeated = service.asked.lock().len() > 10;
        assert_eq!((failed == 0, is_repeated), (is_safe, is_safe), "{method} {header}");
    }
}

#[tokio::test]
async fn an_error_has_its_cause_and_its_cure_and_no_secret() {
    let service = Service::start("ok").await;
    let url = |host: &str| format!("https://u:hidden@{host}/hidden?sig=hidden");
    assert_eq!(get(service.options(), &url(&service.address)).await.unwrap(), b"ok");
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let stranger = Options { trust: Trust::Only(Vec::new()), ..service.options() };
    let hasty = Options { connect_timeout: Duration::from_millis(20), ..service.options() };
    for (options, host, wanted, is_lasting) in [
        (stranger, service.address.clone(), "UnknownIssuer; name its CA in ca_file", true),
        (service.options(), service.address.replace("127.0.0.1", "localhost"), "host name", true),
        (service.options(), closed.local_addr().unwrap().to_string(), "refused", false),
        (hasty, silent.local_addr().unwrap().to_string(), "the time limit is 20ms", false),
    ] {
        let error = get(options, &url(&host)).await.unwrap_err();
        let text = error.to_string();
        assert!(
            text.contains(wanted) && text.contains(&host) && !text.contains("hidden"),
            "{text}"
        );
        assert_eq!((error.is_unsent(), error.is_lasting()), (true, is_lasting), "{text}");
    }
}

#[tokio::test]
async fn a_proxy_gets_its_login_and_its_refusal_names_the_setting() {
    let service = Service::start("ok").await;
    let with = |password: &str| {
        let url = format!("u:{password}@{}", service.address);
        let proxy = proxies::Proxy::new("ALL_PROXY".to_owned(), &url);
        Options { proxies: Arc::new(Proxies::one(proxy, String::new(), "")), ..service.options() }
    };
    for scheme in ["http", "https"] {
        let url = format!("{scheme}://{}", service.address);
        for password in ["p#w@", "p%23w%40"] {
            assert_eq!(get(with(password), &url).await.unwrap(), b"ok");
        }
        let text = get(with("hidden"), &url).await.unwrap_err().to_string();
        assert!(text.contains("authorization required; check ALL_PROXY"), "{text}");
        assert!(text.contains("through the proxy") && !text.contains("hidden"), "{text}");
    }
}

#[test]
fn variables_choose_the_proxy() {
    for (list, url, wanted) in [
        ("", "https://a.test", Some("secure")),
        ("", "http://a.test", Some("other")),
        ("", "https://localhost:1", None),
        ("", "https://[::1]", None),
        ("b.test, a.test", "https://s3.a.test:9000", None),
        ("*.a.test", "https://s3.a.test", None),
        ("a.test", "https://aa.test", Some("secure")),
        ("192.0.2.0/24", "http://192.0.2.1", None),
        ("*", "http://192.0.2.1", None),
    ] {
        let set = [("https_proxy", "secure:1"), ("ALL_PROXY", "http://other"), ("no_proxy", list)];
        let proxies = Proxies::of(|name| Some(set.iter().find(|one| one.0 == name)?.1.to_owned()));
        let found = proxies.find(&Url::parse(url).unwrap());
        assert_eq!(found.and_then(|proxy| proxy.url.as_ref()?.host_str()), wanted, "{list} {url}");
    }
}
