//! Says at the start of a plain `cargo test` what it runs.

fn main() {
    if std::env::args().len() == 1 && std::env::var_os("SKEP_TESTS").is_none() {
        let runs =
            "`cargo test` runs all tests without nodes, and one journey on lab nodes, which needs root.";
        eprintln!("\n{runs}\n{}\n", about_the_tests::not_run());
    }
}
