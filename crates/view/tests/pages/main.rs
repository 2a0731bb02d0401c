//! The page of an audit and the live page, also in a real browser.

mod audit_page;
#[path = "../../../../tests/support/browser.rs"]
mod browser;
mod in_browser;
mod live_page;
mod overviews;
mod page_server;
#[expect(dead_code, reason = "other test programs use the rest")]
#[path = "../../../../tests/support/mod.rs"]
mod support;
