//! Says at the start of a plain `cargo test` how long it will take.

fn main() {
    if std::env::args().len() == 1 {
        eprintln!(
            "\nThe tests take about 40 minutes on two processors, most of it on lab nodes. Those need root, and show \
             their progress.\n`cargo test --lib` takes a minute.\n"
        );
    }
}
