//! `skep schema`: the JSON Schema of the inventory.

use skep_inventory::schema;

use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::options::Common;

pub(super) fn run(common: &Common) -> Result<u8, Failure> {
    common.printer().result(&schema::schema());
    Ok(exit::OK)
}
