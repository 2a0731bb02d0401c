//! Finds services whose files stay behind when a task moves to another node.

pub(super) use skep_plan::cluster::local_files::may_run_on;
pub use skep_plan::cluster::local_files::{data_of, written_folders};
pub use skep_plan::cluster::local_files::{local_volumes, moves_between, written_paths};

/// How to keep a service together with its files. `node` is the node to name.
pub fn advice(node: &str) -> String {
    format!(
        "put the files on a share (`share: NAME/FOLDER`), or name one node: \
         `placement: {{constraints: [node.labels.skep.node == {node}]}}`"
    )
}
