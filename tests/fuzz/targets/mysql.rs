//! The entry of libFuzzer.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| quorate_fuzz::mysql(input));
