//! Finds services whose files stay behind when a task moves to another node.

pub use skep_plan::cluster::local_files::{
    data_of, local_volumes, moves_between, own_data, written_data, written_folders, written_paths,
};

/// How to keep a service together with its files. `node` is the node to name.
pub fn advice(node: &str) -> String {
    format!(
        "put the files on a share (`share: NAME/FOLDER`), or name one node: \
         `placement: {{constraints: [node.labels.skep.node == {node}]}}`"
    )
}
