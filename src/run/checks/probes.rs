//! What an audit asks and tries after the inspection. The checks themselves do no input or output.

mod ask;
pub(crate) mod reach;
pub(crate) mod services;
pub(crate) mod shares;
mod strangers;
