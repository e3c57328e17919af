//! The part that all wrappers of a store share.

/// Implements the methods of `ReadStore` that stand for the host, by those of a field.
#[macro_export]
macro_rules! host_of {
    ($($field:ident).+) => {
        #[cfg(not(target_family = "wasm"))]
        fn native_delete_after_command(&self, location: &str) {
            self.$($field).+.native_delete_after_command(location);
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_judge(
            &self,
            rule: &str,
            change: &str,
            settings: &[(String, String)],
        ) -> quorate_guest::rules::Verdict {
            self.$($field).+.native_judge(rule, change, settings)
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_clock(&self) -> (Option<u64>, Option<quorate_guest::clock::Reset>) {
            self.$($field).+.native_clock()
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_round(&self) -> &quorate_guest::testing::Round<'_> {
            self.$($field).+.native_round()
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_continue_with(&self, statement: &str) {
            self.$($field).+.native_continue_with(statement);
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_end_with(&self, statement: &str) {
            self.$($field).+.native_end_with(statement);
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_declare_space(&self, effect: quorate_guest::space::SpaceEffect) {
            self.$($field).+.native_declare_space(effect);
        }

        #[cfg(not(target_family = "wasm"))]
        fn native_history(&self) -> &quorate_guest::testing::History {
            self.$($field).+.native_history()
        }
    };
}
