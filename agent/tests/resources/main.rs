//! Resources from observation to undo, and the stored samples of the wire format.

mod apply;
mod cases;
mod undo;
mod wire;
