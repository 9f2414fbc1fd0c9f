//! Adds a function that spawns it next to each async function of an example.

use quote::{ToTokens as _, format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{Block, FnArg, ImplItem, Item, ItemFn, ItemImpl, ReceiverKind, Signature, Stmt, Type, parse_quote};

use crate::Result;

/// The attribute that marks a function whose signature the reader does not see.
pub(crate) const WRAPPER: &str = "hidden_wrapper";

/// Returns the extended example, and the names of the functions that it spawns.
pub(crate) fn add_spawn_calls(code: &str) -> Result<(Block, Vec<String>)> {
    let mut block = syn::parse_str(&format!("{{\n{code}\n}}"))?;
    let mut spawner = Spawner::default();
    spawner.visit_block_mut(&mut block);
    if spawner.functions.is_empty() && block.to_token_stream().to_string().contains(". await") {
        return Err("this example awaits outside an async function, so it cannot be checked".into());
    }
    Ok((block, spawner.functions))
}

#[derive(Default)]
struct Spawner {
    functions: Vec<String>,
}

impl Spawner {
    /// Returns a function that passes its arguments to `target` and spawns the result, if `target` is async.
    fn caller(&mut self, target: &Signature, is_in_impl: bool) -> Option<ItemFn> {
        target.asyncness?;
        let name = &target.ident;
        self.functions.push(name.to_string());

        let mut signature = target.clone();
        SpawnableArguments.visit_signature_mut(&mut signature);
        let types = signature.inputs.iter().map(|input| match input {
            FnArg::Receiver(receiver) => match &receiver.kind {
                ReceiverKind::Reference(_, _, mutability) => quote!(&'static #mutability Self),
                ReceiverKind::Typed(_, explicit) => quote!(#explicit),
                _ => quote!(Self),
            },
            FnArg::Typed(argument) => argument.ty.to_token_stream(),
        });
        let arguments: Vec<_> = (0..types.len()).map(|index| format_ident!("argument_{index}")).collect();
        let caller = format_ident!("spawn_{name}");
        let generics = &signature.generics;
        let where_clause = &generics.where_clause;
        let path = is_in_impl.then(|| quote!(Self::));
        Some(parse_quote! {
            fn #caller #generics(#(#arguments: #types),*) #where_clause {
                tokio::spawn(#path #name(#(#arguments),*));
            }
        })
    }
}

impl VisitMut for Spawner {
    fn visit_block_mut(&mut self, block: &mut Block) {
        visit_mut::visit_block_mut(self, block);
        let callers = block.stmts.iter().filter_map(|statement| match statement {
            Stmt::Item(Item::Fn(function)) => {
                let mut caller = self.caller(&function.sig, false)?;
                let conditions = function.attrs.iter().filter(|attribute| attribute.path().is_ident("cfg"));
                caller.attrs.extend(conditions.cloned());
                Some(Stmt::Item(Item::Fn(caller)))
            }
            _ => None,
        });
        // The block may end with an expression, so the callers go first.
        block.stmts = [callers.collect(), block.stmts.clone()].concat();
    }

    fn visit_item_fn_mut(&mut self, function: &mut ItemFn) {
        visit_mut::visit_item_fn_mut(self, function);
        // Nobody spawns `main` or a hidden function. A reader copies its body into a function with a suitable signature.
        let is_hidden = function.attrs.iter().any(|attribute| attribute.path().is_ident(WRAPPER));
        if function.sig.asyncness.is_some() && (is_hidden || function.sig.ident == "main") {
            // This also removes `tokio::main`.
            function.attrs.clear();
            SendTraitObjects.visit_signature_mut(&mut function.sig);
        }
    }

    fn visit_item_impl_mut(&mut self, block: &mut ItemImpl) {
        visit_mut::visit_item_impl_mut(self, block);
        // The trait decides whether the futures of its methods are `Send`.
        if block.trait_.is_some() {
            return;
        }
        let methods = block.items.iter().filter_map(|item| match item {
            ImplItem::Fn(method) => self.caller(&method.sig, true),
            _ => None,
        });
        let callers: Vec<ImplItem> = methods.map(|caller| parse_quote!(#caller)).collect();
        block.items.extend(callers);
    }
}

/// Adds the bounds that the caller of a spawned function has to meet itself.
struct SpawnableArguments;

impl VisitMut for SpawnableArguments {
    fn visit_type_reference_mut(&mut self, reference: &mut syn::TypeReference) {
        visit_mut::visit_type_reference_mut(self, reference);
        reference.lifetime = Some(parse_quote!('static));
    }

    fn visit_type_mut(&mut self, argument: &mut Type) {
        if let Type::ImplTrait(opaque) = argument {
            let bounds = opaque.bounds.iter();
            *argument = parse_quote!((impl #(#bounds +)* Send + Sync + 'static));
        } else {
            visit_mut::visit_type_mut(self, argument);
        }
    }

    fn visit_type_param_mut(&mut self, parameter: &mut syn::TypeParam) {
        let added: syn::TypeParam = parse_quote!(T: Send + Sync + 'static);
        parameter.bounds.extend(added.bounds);
    }
}

/// Adds `Send` and `Sync` to trait objects, such as `dyn Error`.
struct SendTraitObjects;

impl VisitMut for SendTraitObjects {
    fn visit_type_mut(&mut self, argument: &mut Type) {
        if let Type::TraitObject(object) = argument {
            let bounds = object.bounds.iter();
            *argument = parse_quote!((dyn #(#bounds +)* Send + Sync));
        } else {
            visit_mut::visit_type_mut(self, argument);
        }
    }
}
