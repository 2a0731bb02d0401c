//! Writes a line for each thing that a program can rely on. A promised type has its promised path there, wherever its code is.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::TokenTree;
use quote::ToTokens;
use syn::punctuated::Punctuated;
use syn::visit_mut::{self, VisitMut};
use syn::{
    Attribute, Field, Fields, FnArg, ImplItem, Item, ItemImpl, ReceiverKind, Signature, Token, TraitItem,
    Type, Visibility,
};

use super::modules::{Modules, Name, defined_by, imports, parse};

/// The shapes of the items that the code `promised` imports.
pub(super) fn of(modules: &Modules, promised: &str) -> BTreeSet<String> {
    let mut paths = BTreeMap::new();
    let mut lines = BTreeSet::new();
    for (_, path) in imports(&parse(promised)) {
        let definitions = modules.resolve(&[], &path);
        let path = path.join("::");
        assert!(!definitions.is_empty(), "{path} is not found");
        for definition in definitions {
            let first: &String = paths.entry(definition).or_insert_with(|| path.clone());
            lines.extend((*first != path).then(|| format!("{path} is {first}")));
        }
    }
    for (module, item) in modules.items() {
        let mut scope = Scope { modules, module, paths: &paths };
        let Some(path) = scope.owner(item) else { continue };
        let mut item = item.clone();
        scope.visit_item_mut(&mut item);
        lines.extend(describe(&item).iter().map(|line| format!("{path} {line}")));
    }
    lines
}

struct Scope<'a> {
    modules: &'a Modules,
    module: &'a Name,
    /// The promised path of each definition.
    paths: &'a BTreeMap<Name, String>,
}

impl<'a> Scope<'a> {
    /// The promised item that this one is, or adds to.
    fn owner(&self, item: &Item) -> Option<&'a String> {
        match item {
            Item::Impl(item) => match &*item.self_ty {
                Type::Path(own) => self.promised(&own.path),
                _ => None,
            },
            // The call of a macro belongs to what that macro writes.
            Item::Macro(call) if call.ident.is_none() => {
                let is_called = |item: &Item| matches!(item, Item::Macro(it) if it.ident.iter().any(|name| call.mac.path.is_ident(name)));
                let (_, called) =
                    self.modules.items().find(|(module, item)| *module == self.module && is_called(item))?;
                self.owner(called)
            }
            _ => defined_by(item)
                .into_iter()
                .find_map(|name| self.paths.get(&[self.module.clone(), vec![name]].concat())),
        }
    }

    fn promised(&self, path: &syn::Path) -> Option<&'a String> {
        let path = Vec::from_iter(path.segments.iter().map(|segment| segment.ident.to_string()));
        self.modules.resolve(self.module, &path).iter().find_map(|definition| self.paths.get(definition))
    }
}

impl VisitMut for Scope<'_> {
    fn visit_type_path_mut(&mut self, one: &mut syn::TypePath) {
        visit_mut::visit_type_path_mut(self, one);
        if one.qself.is_none() {
            let last = one.path.segments.last().unwrap().clone();
            let name = self.promised(&one.path).cloned().unwrap_or_else(|| last.ident.to_string());
            one.path = syn::parse_str(&name).unwrap();
            one.path.segments.last_mut().unwrap().arguments = last.arguments;
        }
    }

    fn visit_block_mut(&mut self, _: &mut syn::Block) {}
}

fn describe(item: &Item) -> Vec<String> {
    match item {
        Item::Fn(item) => vec![signature(&item.sig)],
        Item::Const(item) => vec![format!("const {}", text(&item.ty))],
        Item::Static(item) => vec![format!("static {}", text(&item.ty))],
        Item::Type(item) => vec![format!("type{} = {}", text(&item.generics), text(&item.ty))],
        Item::Struct(item) => {
            let fields = fields(&item.fields, |field| is_public(&field.vis));
            with_attributes(format!("struct{}{fields}", text(&item.generics)), &item.attrs)
        }
        Item::Enum(item) => {
            let variants =
                item.variants.iter().map(|one| format!("{}{}", one.ident, fields(&one.fields, |_| true)));
            with_attributes(
                format!("enum{} {}", text(&item.generics), Vec::from_iter(variants).join(" | ")),
                &item.attrs,
            )
        }
        Item::Trait(item) => {
            let members = item.items.iter().map(|member| match member {
                TraitItem::Fn(one) => signature(&one.sig) + if one.default.is_some() { " {..}" } else { "" },
                TraitItem::Type(one) => format!("type {}: {}", one.ident, text(&one.bounds)),
                other => text(other),
            });
            vec![format!("trait: {} {{{}}}", text(&item.supertraits), Vec::from_iter(members).join("; "))]
        }
        Item::Impl(item) => additions(item),
        Item::Macro(item) if item.ident.is_some() => {
            let body = text(&item.mac.tokens);
            body.split(" pub ")
                .skip(1)
                .map(|rest| format!("writes {}", rest.split('{').next().unwrap().trim()))
                .collect()
        }
        Item::Macro(item) => {
            let words =
                item.mac.tokens.clone().into_iter().filter(|token| matches!(token, TokenTree::Ident(_)));
            vec![format!("has {}", Vec::from_iter(words.map(|word| word.to_string())).join(" "))]
        }
        _ => Vec::new(),
    }
}

fn additions(item: &ItemImpl) -> Vec<String> {
    if let Some((name, _)) = &item.trait_ {
        return vec![implementation(name)];
    }
    let public = item.items.iter().filter_map(|member| match member {
        ImplItem::Fn(one) if is_public(&one.vis) => Some(signature(&one.sig)),
        ImplItem::Const(one) if is_public(&one.vis) => {
            Some(format!("const {}: {}", one.ident, text(&one.ty)))
        }
        _ => None,
    });
    public.collect()
}

fn with_attributes(shape: String, attributes: &[Attribute]) -> Vec<String> {
    let is_open = attributes.iter().any(|one| one.path().is_ident("non_exhaustive"));
    let mut lines = vec![shape + if is_open { " .." } else { "" }];
    for derive in attributes.iter().filter(|one| one.path().is_ident("derive")) {
        let names = derive.parse_args_with(Punctuated::<syn::Path, Token![,]>::parse_terminated).unwrap();
        lines.extend(names.iter().map(implementation));
    }
    lines
}

fn implementation(name: &syn::Path) -> String {
    format!("impl {}", text(name.segments.last().unwrap()))
}

fn fields(all: &Fields, is_visible: fn(&Field) -> bool) -> String {
    let visible = all.members().zip(all).filter(|(_, field)| is_visible(field));
    let mut shown =
        Vec::from_iter(visible.map(|(name, field)| format!("{}: {}", text(&name), text(&field.ty))));
    shown.sort();
    if shown.len() < all.len() {
        shown.push("..".to_owned());
    }
    if shown.is_empty() { String::new() } else { format!(" {{{}}}", shown.join(", ")) }
}

/// The type of `self`, however it is written.
fn receiver(kind: &ReceiverKind) -> String {
    match kind {
        ReceiverKind::Value => "Self".to_owned(),
        ReceiverKind::Reference(_, lifetime, mutable) => text(&quote::quote!(& #lifetime #mutable Self)),
        ReceiverKind::Typed(_, written) => text(written),
        _ => panic!("a new kind of `self`"),
    }
}

/// Without the names of the arguments.
fn signature(one: &Signature) -> String {
    let inputs = one.inputs.iter().map(|input| match input {
        FnArg::Receiver(own) => format!("self: {}", receiver(&own.kind)),
        FnArg::Typed(other) => text(&other.ty),
    });
    let head =
        format!("{} {} fn {}{}", text(&one.constness), text(&one.asyncness), one.ident, text(&one.generics));
    let tail = format!("{} {}", text(&one.output), text(&one.generics.where_clause));
    format!("{head}({}) {tail}", Vec::from_iter(inputs).join(", ")).trim().to_owned()
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn text(code: &impl ToTokens) -> String {
    let tight = [" :: ", " < ", "< ", " >", " ,", "& "];
    tight.iter().fold(code.to_token_stream().to_string(), |text, sign| text.replace(sign, sign.trim()))
}
