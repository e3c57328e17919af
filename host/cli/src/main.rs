//! The program `quorate`. It runs a frontend, or a command for operators.

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod jemalloc;

fn main() {
    quorate_cli::main()
}

/// Serves `std::random_device` in the static libstdc++. glibc has this function only since 2.36, so
/// the program would not start on Ubuntu 22.04 and RHEL 9 without this definition.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code, reason = "the signature and the meaning are those of glibc's function")]
#[unsafe(no_mangle)]
extern "C" fn arc4random() -> u32 {
    rand::random()
}
