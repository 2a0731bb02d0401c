//! The modules of all crates, and the items that paths lead to.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use quote::ToTokens;
use syn::{Item, UseTree};

/// A path, by its segments.
pub(super) type Name = Vec<String>;

#[derive(Default)]
pub(super) struct Modules(BTreeMap<Name, Module>);

#[derive(Default)]
struct Module {
    items: Vec<Item>,
    /// The names that these items define.
    own: Vec<String>,
    imports: Vec<(String, Name)>,
}

impl Modules {
    pub(super) fn of_workspace(root: &Path) -> Self {
        let mut crates =
            vec![("skep".to_owned(), root.to_owned()), ("skep_agent".to_owned(), root.join("agent"))];
        for entry in fs::read_dir(root.join("crates")).unwrap().map(Result::unwrap) {
            crates.push((format!("skep_{}", entry.file_name().display()), entry.path()));
        }
        let mut all = Self::default();
        for (name, folder) in crates {
            all.add(
                vec![name],
                parse(&fs::read_to_string(folder.join("src/lib.rs")).unwrap()),
                &folder.join("src"),
            );
        }
        all
    }

    pub(super) fn of_text(code: &str) -> Self {
        let mut all = Self::default();
        all.add(vec!["skep".to_owned()], parse(code), Path::new(""));
        all
    }

    /// `folder` has the files of its submodules.
    fn add(&mut self, name: Name, items: Vec<Item>, folder: &Path) {
        let mut module = Module { imports: imports(&items), ..Module::default() };
        for item in items {
            module.own.extend(defined_by(&item));
            let Item::Mod(inner) = item else {
                module.items.push(item);
                continue;
            };
            let has = |text: &str| {
                inner.attrs.iter().any(|one| one.meta.to_token_stream().to_string().starts_with(text))
            };
            if has("cfg (test") || has("cfg_attr (target_os") {
                continue;
            }
            let folder = folder.join(inner.ident.to_string());
            let items = match inner.content {
                Some((_, items)) => items,
                None => parse(&fs::read_to_string(folder.with_extension("rs")).unwrap()),
            };
            self.add([&name[..], &[inner.ident.to_string()]].concat(), items, &folder);
        }
        self.0.insert(name, module);
    }

    /// All items but modules, each with its module.
    pub(super) fn items(&self) -> impl Iterator<Item = (&Name, &Item)> {
        self.0.iter().flat_map(|(name, module)| module.items.iter().map(move |item| (name, item)))
    }

    /// The definitions that a path means in a module. A function may have the name of a module, so there can be two.
    pub(super) fn resolve(&self, module: &[String], path: &[String]) -> Vec<Name> {
        self.follow(module, path, &mut Vec::new())
    }

    /// `open` has the names whose imports are being followed.
    fn follow(&self, module: &[String], path: &[String], open: &mut Vec<Name>) -> Vec<Name> {
        let (start, rest) = match path[0].as_str() {
            "crate" => (&module[..1], &path[1..]),
            _ if self.0.contains_key(&path[..1]) => path.split_at(1),
            _ => (module, path),
        };
        let mut found = vec![start.to_vec()];
        for segment in rest {
            found = found.iter().flat_map(|place| self.look_up(place, segment, open)).collect();
        }
        found
    }

    fn look_up(&self, place: &[String], segment: &String, open: &mut Vec<Name>) -> Vec<Name> {
        let Some(module) = self.0.get(place) else { return Vec::new() };
        match segment.as_str() {
            "self" => return vec![place.to_vec()],
            "super" => return vec![place[..place.len() - 1].to_vec()],
            _ => {}
        }
        let whole = [place, std::slice::from_ref(segment)].concat();
        let mut found = Vec::from_iter(module.own.contains(segment).then(|| whole.clone()));
        if open.contains(&whole) {
            return found;
        }
        open.push(whole);
        for (_, path) in module.imports.iter().filter(|(name, _)| name == segment) {
            found.extend(self.follow(place, path, open));
        }
        if found.is_empty() {
            for (_, path) in module.imports.iter().filter(|(name, _)| name == "*") {
                for other in self.follow(place, path, open) {
                    found.extend(self.look_up(&other, segment, open));
                }
            }
        }
        open.pop();
        found
    }
}

pub(super) fn parse(code: &str) -> Vec<Item> {
    syn::parse_file(code).unwrap().items
}

/// The names of an item. A macro has those of the public enums and functions that it writes.
pub(super) fn defined_by(item: &Item) -> Vec<String> {
    let name = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Mod(item) => &item.ident,
        Item::Static(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::Type(item) => &item.ident,
        Item::Macro(item) => {
            let text = item.mac.tokens.to_string();
            let words = Vec::from_iter(text.split(' '));
            let written = words.windows(3).filter(|words| matches!(words, ["pub", "enum" | "fn", _]));
            return written.map(|words| words[2].to_owned()).collect();
        }
        _ => return Vec::new(),
    };
    vec![name.to_string()]
}

/// Each imported path with the name that it gets, which is `*` for all names of a module.
pub(super) fn imports(items: &[Item]) -> Vec<(String, Name)> {
    fn below(tree: &UseTree, above: &[String]) -> Vec<(String, Name)> {
        let with = |last: &syn::Ident| [above, &[last.to_string()]].concat();
        match tree {
            UseTree::Path(path) => below(&path.tree, &with(&path.ident)),
            UseTree::Group(group) => group.items.iter().flat_map(|tree| below(tree, above)).collect(),
            UseTree::Name(name) if name.ident == "self" => {
                vec![(above[above.len() - 1].clone(), above.to_vec())]
            }
            UseTree::Name(name) => vec![(name.ident.to_string(), with(&name.ident))],
            UseTree::Rename(name) => vec![(name.rename.to_string(), with(&name.ident))],
            UseTree::Glob(_) => vec![("*".to_owned(), above.to_vec())],
        }
    }
    let of_item = |item: &Item| if let Item::Use(item) = item { below(&item.tree, &[]) } else { Vec::new() };
    items.iter().flat_map(of_item).collect()
}
