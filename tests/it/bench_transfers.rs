//! The transfers of `make bench` get answers over each protocol, and keep the sum of the accounts.

use std::time::Duration;

use clap::ValueEnum;
use quorate_cli::load::Plan;
use quorate_tests::bench::bank::{Bank, Placement, Protocol, flood};
use quorate_tests::bench::compare::Rounds;
use quorate_tests::bench::{Operation, System};

/// More accounts than one page of the bank's query has.
const ACCOUNTS: u32 = 1200;
const CLIENTS: usize = 9;

#[tokio::test(flavor = "multi_thread")]
async fn transfers_over_each_protocol_keep_the_sum_alone_and_beside_the_catalog() {
    let plan = Plan { warm_up: Duration::ZERO, duration: Duration::from_millis(500), rate: None };
    for placement in [Placement::Alone, Placement::Beside] {
        let folder = crate::folder();
        let bank = Bank::start(folder.path().to_owned(), placement, ACCOUNTS).await;
        let bank = bank.expect("the bank opens its accounts");
        for protocol in Protocol::value_variants() {
            let entrance = bank.by(*protocol);
            let measured = entrance.run(Operation::Put, entrance.client_count(CLIENTS), plan).await;
            let report = measured.expect("transfers succeed").report;
            assert_eq!(report.first_error, None, "{}", entrance.name());
        }
        if placement == Placement::Beside {
            let (entrance, rounds) = (bank.by(Protocol::Stream), Rounds { count: 1, plan });
            let found = flood::measure(&entrance, CLIENTS, rounds).await;
            let found = found.expect("both loads get answers");
            assert_eq!((found.databases.failures, found.transfers.failures), (0, 0));
        }
        bank.check_sum().expect("no money is created or lost");
    }
}
