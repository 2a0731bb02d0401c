//! Whole files: inventories, right and wrong, and those of other tools.

mod import;
mod reading;
