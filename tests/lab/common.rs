//! What the tests of several groups use besides `support`.

pub(crate) mod advice;
pub(crate) mod checker;
pub(crate) mod failing;
pub(crate) mod image;
pub(crate) mod laptop;
pub(crate) mod phone;
pub(crate) mod processes;
pub(crate) mod random;
pub(crate) mod registry;
pub(crate) mod repository;
pub(crate) mod traits;
