//! Reads the import graph of a crate from its source files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use syn::visit::{self, Visit};
use syn::{ItemMod, ItemUse, UseTree, Visibility};

/// For each module file, the module files that it refers to. The crate root is the empty string.
pub(crate) type Graph = BTreeMap<String, BTreeSet<String>>;

/// Builds the graph of the crate whose root file is `root`. Test modules are left out.
pub(crate) fn graph(root: &Path) -> Graph {
    let mut references = BTreeMap::new();
    read_module(root, root.parent().unwrap(), String::new(), &mut references);
    let modules: BTreeSet<String> = references.keys().cloned().collect();
    let resolve_all = |(module, paths): (String, Vec<Vec<String>>)| {
        let targets = paths.iter().filter_map(|path| resolve(&module, path, &modules));
        let targets = targets.filter(|target| *target != module).collect();
        (module, targets)
    };
    references.into_iter().map(resolve_all).collect()
}

fn read_module(file: &Path, folder: &Path, module: String, all: &mut BTreeMap<String, Vec<Vec<String>>>) {
    let mut found = References::default();
    found.visit_file(&syn::parse_file(&fs::read_to_string(file).unwrap()).unwrap());
    for child in found.children {
        let flat = folder.join(format!("{child}.rs"));
        let file = if flat.exists() { flat } else { folder.join(&child).join("mod.rs") };
        read_module(&file, &folder.join(&child), join(&module, &child), all);
    }
    all.insert(module, found.paths);
}

fn join(module: &str, child: &str) -> String {
    if module.is_empty() { child.to_owned() } else { format!("{module}::{child}") }
}

/// Returns the innermost module that `path` names when it is written in `from`, or `None` for another crate.
fn resolve(from: &str, path: &[String], modules: &BTreeSet<String>) -> Option<String> {
    let mut module = from.to_owned();
    for (index, segment) in path.iter().enumerate() {
        match segment.as_str() {
            "crate" => module.clear(),
            "self" => {}
            "super" => module.truncate(module.rfind("::").unwrap_or(0)),
            name if modules.contains(&join(&module, name)) => module = join(&module, name),
            _ if index == 0 => return None,
            _ => break,
        }
    }
    Some(module)
}

#[derive(Default)]
struct References {
    children: Vec<String>,
    paths: Vec<Vec<String>>,
}

impl References {
    fn add_tree(&mut self, tree: &UseTree, prefix: &[String]) {
        let with = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
        match tree {
            UseTree::Path(path) => self.add_tree(&path.tree, &with(&path.ident)),
            UseTree::Name(name) => self.paths.push(with(&name.ident)),
            UseTree::Rename(rename) => self.paths.push(with(&rename.ident)),
            UseTree::Glob(_) => self.paths.push(prefix.to_vec()),
            UseTree::Group(group) => group.items.iter().for_each(|item| self.add_tree(item, prefix)),
        }
    }
}

impl Visit<'_> for References {
    fn visit_item_mod(&mut self, module: &ItemMod) {
        let mut conditions = module.attrs.iter().filter_map(|attribute| attribute.meta.require_list().ok());
        let is_test =
            conditions.any(|list| list.path.is_ident("cfg") && list.tokens.to_string().contains("test"));
        if !is_test && module.content.is_none() {
            self.children.push(module.ident.to_string());
        }
    }

    /// Reads every branch of a `cfg_select!`.
    fn visit_macro(&mut self, call: &syn::Macro) {
        self.visit_path(&call.path);
        if call.path.segments.last().is_some_and(|segment| segment.ident == "cfg_select") {
            let branches = call.tokens.clone().into_iter().filter_map(|token| syn::parse2(token.into()).ok());
            branches.for_each(|branch| self.visit_block(&branch));
        }
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        self.add_tree(&item.tree, &[]);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.segments.len() > 1 {
            self.paths.push(path.segments.iter().map(|segment| segment.ident.to_string()).collect());
        }
        visit::visit_path(self, path);
    }

    // `pub(in path)` is not a dependency.
    fn visit_visibility(&mut self, _: &Visibility) {}
}
