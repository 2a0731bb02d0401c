//! What the tests on machines share with those on lab nodes.

#[path = "../lab/common/image.rs"]
pub(crate) mod image;
#[path = "../lab/common/laptop.rs"]
pub(crate) mod laptop;
#[path = "../lab/common/phone.rs"]
pub(crate) mod phone;
#[expect(dead_code, reason = "what the tests on lab nodes need besides")]
#[path = "../lab/common/registry.rs"]
pub(crate) mod registry;
