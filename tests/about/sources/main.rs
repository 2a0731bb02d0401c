//! Tests that read the sources and the manual. They need no build of skep.

mod architecture;
mod files;
mod lives;
mod manual;
mod raw_json;
mod remedies;
mod taken_out;
mod traps;
mod waits;
