//! What the fuzz targets share with the tests of this crate.

use crate::model::{Inventory, Position};

/// The address of a target of messages. What is shown of it has nothing of its path, and is an address again.
pub fn address(bytes: &[u8]) {
    use crate::notify::Address;
    let Ok(address) = Address::read(&String::from_utf8_lossy(bytes)) else { return };
    let Ok(shown) = Address::read(&address.masked()) else { panic!("{address:?} cannot be read") };
    assert_eq!((shown.service, &shown.origin), (address.service, &address.origin));
    assert!(format!("{}{}", shown.login, shown.path).chars().all(|c| "/*!".contains(c)));
    assert_eq!(Address::read(&String::from(address.clone())), Ok(address));
}

/// The first document of a text, with the places of its keys and values.
pub fn tree(text: &str) -> Option<crate::yaml::Yaml> {
    use crate::yaml::{Dialect, documents};
    documents(text, Dialect::Edited).ok()?.into_iter().next()
}

/// What an inventory means, as text: without its path, and without the lines and columns of its parts.
pub fn meaning(mut inventory: Inventory) -> String {
    let nowhere = Position::default();
    inventory.path = "".into();
    inventory.nodes.iter_mut().for_each(|node| node.place = nowhere);
    inventory.shares.iter_mut().for_each(|share| share.place = nowhere);
    format!("{inventory:#?}")
}
