//! Judgements that plans, the status and audits share.

pub mod due;
pub mod engines;
pub mod leftovers;
pub mod member_settings;
pub mod name_servers;
pub mod partly_shared;
pub mod routing;
pub mod shares;
pub mod statement;
