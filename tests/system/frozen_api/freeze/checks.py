"""Writes one line of Rust for each property of each public item."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

from syntax import Json, Syntax, Unnameable, angled, tagged

# Stable code cannot name the first three, and no caller depends on a bound of `Drop`.
IGNORED_TRAITS = {"Freeze", "StructuralPartialEq", "UnsafeUnpin", "Drop"}


@dataclass(frozen=True)
class Check:
    """Lines of Rust, strictest first. The program gets the first one that compiles against the release."""

    subject: str
    candidates: list[str]
    # rustdoc does not tell whether a future is `Send`, so all candidates of such a check may fail.
    optional: bool = False


def function(generics: tuple[list[str], list[str]], inputs: str, output: str, body: str) -> str:
    """Returns a function whose name is a placeholder."""
    params, predicates = generics
    result = f" -> {output}" if output else ""
    where = f" where {', '.join(predicates)}" if predicates else ""
    return f"fn NAME{angled(params)}({inputs}){result}{where} {{ {body} }}"


def exactly(expression: str) -> str:
    """Returns a block's content with the type `(T,)`. The binding keeps the compiler from coercing to `T`."""
    return f"let exact = ({expression},); exact"


def is_public(item: Json) -> bool:
    """Returns false for an item with `#[doc(hidden)]`, unless it is a re-export or deprecated. Programs use those."""
    is_hidden = {"other": "#[doc(hidden)]"} in item["attrs"]
    return not is_hidden or "use" in item["inner"] or item["deprecation"] is not None


class Crate:
    """The rustdoc JSON of one crate."""

    def __init__(self, document: Json, public: dict[str, str]) -> None:
        self.items: dict[int, Json] = {int(key): item for key, item in document["index"].items() if is_public(item)}
        self.hidden = {int(key) for key in document["index"]} - self.items.keys()
        definitions = {int(key): "::".join(entry["path"]) for key, entry in document["paths"].items()}
        self.syntax = Syntax(definitions, public)
        self.traits = {int(key) for key, entry in document["paths"].items() if entry["kind"] == "trait"}
        root = self.items[document["root"]]
        self.exports = sorted(set(self.walk(root, root["name"])))
        for path, item in sorted(self.exports, key=lambda export: export[0].count("::")):
            if item in self.items:
                public.setdefault(definitions[item], path)

    def public_items(self, items: list[int]) -> list[int]:
        return [item for item in items if item in self.items]

    def walk(self, module: Json, prefix: str) -> Iterator[tuple[str, int]]:
        for item in self.public_items(module["inner"]["module"]["items"]):
            name, (kind, inner) = self.items[item]["name"], tagged(self.items[item]["inner"])
            if kind == "use" and inner["is_glob"]:
                if inner["id"] not in self.items or "module" not in self.items[inner["id"]]["inner"]:
                    raise NotImplementedError(f"the glob import of {inner['source']} in {prefix}")
                yield from self.walk(self.items[inner["id"]], prefix)
                continue
            if kind == "use":
                name, item = inner["name"], inner["id"]
            yield f"{prefix}::{name}", item
            if item in self.items and "module" in self.items[item]["inner"]:
                yield from self.walk(self.items[item], f"{prefix}::{name}")

    def checks(self) -> Iterator[Check]:
        impls: set[int] = set()
        for path, item in self.exports:
            yield Check(path, [f"use {path} as _;"])
            if "::" not in self.syntax.definitions[item] or item in self.hidden:
                # Only the path of a re-exported crate or hidden item is pinned.
                continue
            original = self.syntax.name(item)
            if original != path:
                yield Check(path, [self.alias(path, original, item)])
                continue
            kind, inner = tagged(self.items[item]["inner"])
            if kind == "function":
                yield from self.call(self.syntax, path, path, inner)
            elif kind == "constant":
                yield Check(path, [f"const _: ({self.syntax.type(inner['type'])},) = {{ {exactly(path)} }};"])
            elif kind == "trait":
                yield from self.trait(path, inner)
            elif kind in ("struct", "enum", "type_alias"):
                yield from (Check(path, [line]) for line in self.data(path, self.items[item]))
            elif kind != "module":
                raise NotImplementedError(f"the {kind} {path}")
            for impl in self.public_items(inner.get("impls", []) + inner.get("implementations", [])):
                if impl not in impls:
                    impls.add(impl)
                    yield from self.impl(path, self.items[impl]["inner"]["impl"])

    def alias(self, path: str, original: str, item: int) -> str:
        """Checks that two paths name the same type or trait."""
        if item in self.traits:
            return function(([], []), f"value: impl {path}", f"impl {original}", "value")
        generics: tuple[list[str], list[str]] = ([], [])
        # rustdoc has the parameters of this crate's types only.
        if item in self.items:
            generics = self.syntax.generics(tagged(self.items[item]["inner"])[1]["generics"])
        params = angled(generics[0])
        return function(generics, f"value: {path}{params}", original + params, "value")

    def call(self, syntax: Syntax, subject: str, callee: str, item: Json, *outer: Json) -> Iterator[Check]:
        """Calls a function from one that has the same signature."""
        inputs, output = item["sig"]["inputs"], item["sig"]["output"] or {"tuple": []}
        borrows_self = bool(inputs) and inputs[0][0] == "self" and "borrowed_ref" in inputs[0][1]
        tied = replace(syntax, elided="'this") if borrows_self else syntax
        params, predicates = syntax.generics(*outer, item["generics"])
        own = [param for param in syntax.generics(item["generics"])[0] if not param.startswith("'")]
        names = [
            "this" if name == "self" else name if re.fullmatch(r"\w\w+", name) else f"arg{index}"
            for index, (name, _) in enumerate(inputs)
        ]
        call = f"{callee}{'::' if own else ''}{angled(own)}({', '.join(names)})"
        result = tied.type(output)
        if item["header"]["is_async"]:
            result = f"impl std::future::Future<Output = {result}>"

        def wrapper(output: str, body: str, extra: tuple[str, ...] = ()) -> str:
            bounded = replace(syntax, extra=extra)
            arguments = [
                f"{name}: {(tied if name == 'this' else bounded).type(type_)}"
                for name, (_, type_) in zip(names, inputs, strict=True)
            ]
            more = [f"{param}: {bound}" for param in params if not param.startswith("'") for bound in extra]
            futures = [match[1] for one in predicates if (match := re.match(r"(\w+): std::future::Future", one))]
            more += [f"{future}::Output: Send" for future in futures if extra]
            generics = (["'this"] * borrows_self + params, predicates + more)
            return ("const " if item["header"]["is_const"] else "") + function(
                generics, ", ".join(arguments), output, body
            )

        if not result.startswith("impl "):
            yield Check(subject, [wrapper(f"({result},)", exactly(call))])
            return
        ladder = [wrapper(f"{result} + Send", call, extra) for extra in [(), ("Send",), ("Send", "Sync")]]
        if len(set(ladder)) == 1:
            yield Check(subject, [ladder[0], wrapper(result, call)])
        else:
            yield Check(subject, [wrapper(result, call)])
            yield Check(f"{subject} is Send", ladder, optional=True)

    def impl(self, owner: str, impl: Json) -> Iterator[Check]:
        if impl["blanket_impl"] or impl["is_negative"]:
            return
        syntax = replace(self.syntax, self_type=self.syntax.type(impl["for"]))
        items = [self.items[item] for item in self.public_items(impl["items"])]
        members = [(item["name"], *tagged(item["inner"])) for item in items]
        if not impl["trait"]:
            for name, kind, inner in members:
                subject, member = f"{owner}::{name}", f"<{syntax.self_type}>::{name}"
                if kind == "function":
                    yield from self.call(syntax, subject, member, inner, impl["generics"])
                else:
                    type_ = f"({syntax.type(inner['type'])},)"
                    line = function(syntax.generics(impl["generics"]), "", type_, exactly(member))
                    yield Check(subject, [f"const {line}"])
            return
        trait = syntax.definitions[impl["trait"]["id"]].rpartition("::")[2]
        if trait in IGNORED_TRAITS or not self.is_nameable(impl["trait"]):
            return
        associated = {name: inner["type"] for name, kind, inner in members if kind == "assoc_type"}
        syntax = replace(syntax, associated=associated, elided="'any")
        constraints = tuple(f"{name} = {syntax.type(type_)}" for name, type_ in associated.items())
        value, bound = syntax.type(impl["for"]), syntax.path(impl["trait"], constraints)
        params, predicates = syntax.generics(impl["generics"])
        if impl["is_synthetic"]:
            # rustdoc leaves out the bounds of the type itself.
            _, definition = tagged(self.items[impl["for"]["resolved_path"]["id"]]["inner"])
            predicates += syntax.generics(definition["generics"])[1]
        params = ["'any"] * ("'any" in value + bound) + params
        yield Check(
            f"{owner} is {trait}", [function((params, predicates), f"value: {value}", f"impl {bound}", "value")]
        )

    def is_nameable(self, path: Json) -> bool:
        try:
            self.syntax.name(path["id"])
        except Unnameable:
            return False
        return True

    def data(self, path: str, item: Json) -> Iterator[str]:
        """Checks the parameters of a type, and its fields and variants."""
        kind, inner = tagged(item["inner"])
        generics = self.syntax.generics(inner["generics"])
        this = path + angled(generics[0])
        syntax = replace(self.syntax, self_type=this)
        yield function(
            generics, f"value: {this}", syntax.type(inner["type"]) if kind == "type_alias" else this, "value"
        )
        defaults = [param["kind"].get("type", {}).get("default") for param in inner["generics"]["params"]]
        if any(defaults):
            required = [param for param, default in zip(generics[0], defaults, strict=True) if not default]
            full = path + angled(required + [syntax.type(default) for default in defaults if default])
            yield function((required, []), f"value: {path}{angled(required)}", full, "value")
        if kind == "type_alias":
            return

        variants = [self.items[variant] for variant in inner.get("variants", [])]
        shapes = [(f"{path}::{variant['name']}", variant) for variant in variants] if kind == "enum" else [(path, item)]
        for name, shape in shapes:
            form, content = tagged(tagged(shape["inner"])[1]["kind"])
            ids = content["fields"] if isinstance(content, dict) else content or []
            is_partial = content["has_stripped_fields"] if isinstance(content, dict) else None in ids
            fields = {
                self.items[one]["name"]: syntax.type(self.items[one]["inner"]["struct_field"])
                for one in ids
                if one is not None
            }
            for field, type_ in fields.items():
                body = f"let {name} {{ {field}: field, .. }} = value else {{ loop {{}} }}; {exactly('field')}"
                yield function(generics, f"value: {this}", f"({type_},)", body)
            if not is_partial and "non_exhaustive" not in shape["attrs"]:
                names = [f"field{field}" if form == "tuple" else field for field in fields]
                inputs = ", ".join(f"{one}: {type_}" for one, type_ in zip(names, fields.values(), strict=True))
                listed = ", ".join(names)
                suffix = "" if content is None else f"({listed})" if form == "tuple" else f" {{ {listed} }}"
                yield function(generics, inputs, this, name + suffix)
            elif kind == "enum":
                yield function(generics, f"value: {this}", "bool", f"matches!(value, {name} {{ .. }})")
        if kind == "enum" and not inner["has_stripped_variants"] and "non_exhaustive" not in item["attrs"]:
            arms = " ".join(f"{name} {{ .. }} => {{}}" for name, _ in shapes)
            yield function(generics, f"value: {this}", "", f"match value {{ {arms} }}")
            if all(variant["inner"]["variant"]["kind"] == "plain" for variant in variants):
                number = -1
                for name, variant in shapes:
                    explicit = variant["inner"]["variant"]["discriminant"]
                    number = int(explicit["value"]) if explicit else number + 1
                    yield f"const _: () = assert!({name} as i128 == {number});"

    def trait(self, path: str, trait: Json) -> Iterator[Check]:
        """Checks what a bound on the trait provides, and that the trait can still be implemented."""
        if trait["generics"]["params"] or trait["generics"]["where_predicates"]:
            raise NotImplementedError(f"the generic trait {path}")
        syntax, generics = replace(self.syntax, self_type="This"), (["This"], [f"This: {path}"])
        supertraits = [
            one for one in trait["bounds"] if "outlives" in one or self.is_nameable(one["trait_bound"]["trait"])
        ]
        if supertraits:
            yield Check(
                path, [function(generics, "value: This", f"impl Sized + {syntax.bounds(supertraits)}", "value")]
            )
        if trait["is_dyn_compatible"]:
            yield Check(path, [function(([], []), f"value: &dyn {path}", "", "")])

        # The implementor is generic, so that it and its associated types have no more than the declared bounds.
        params, members = {"Base": self.syntax.bounds(supertraits)}, []
        for item in map(self.items.__getitem__, self.public_items(trait["items"])):
            name, (kind, inner) = item["name"], tagged(item["inner"])
            subject, member = f"{path}::{name}", f"<This as {path}>::{name}"
            if kind == "assoc_type":
                bounds = " + ".join(filter(None, ["Sized", syntax.bounds(inner["bounds"])]))
                yield Check(subject, [function(generics, f"value: {member}", f"impl {bounds}", "value")])
                params[name] = self.syntax.bounds(inner["bounds"])
                members.append(f"type {name} = {name};")
            elif kind == "assoc_const":
                yield Check(subject, [function(generics, "", f"({syntax.type(inner['type'])},)", exactly(member))])
                members += [] if inner["value"] else [f"const {name}: {syntax.type(inner['type'])} = panic!();"]
            else:
                bound = {
                    "trait_bound": {
                        "trait": {"id": self.id_of(path), "args": None},
                        "generic_params": [],
                        "modifier": "none",
                    }
                }
                this = {"name": "This", "kind": {"type": {"bounds": [bound], "is_synthetic": False}}}
                yield from self.call(syntax, subject, member, inner, {"params": [this], "where_predicates": []})
                members += [] if inner["has_body"] else [self.required_method(name, inner)]
        # A supertrait without a public path seals the trait.
        if supertraits == trait["bounds"]:
            names, bounded = angled(list(params)), angled([f"{name}: {bounds}" for name, bounds in params.items()])
            implementor = f"struct Implementor{names}(Base, fn() -> ({', '.join(params)},));"
            impl = f"impl{bounded} {path} for Implementor{names} {{ {' '.join(members)} }}"
            yield Check(path, [f"const _: () = {{ {implementor} {impl} }};"])

    def id_of(self, path: str) -> int:
        return dict(self.exports)[path]

    def required_method(self, name: str, item: Json) -> str:
        inputs = [
            f"{'self' if one == 'self' else '_'}: {self.syntax.type(type_)}" for one, type_ in item["sig"]["inputs"]
        ]
        output = self.syntax.type(item["sig"]["output"] or {"tuple": []})
        body = "loop {}"
        if output.startswith("impl std::future::Future"):
            # A trait object has only the auto traits that it names.
            body = f"let future: std::pin::Pin<Box<dyn {output.removeprefix('impl ')}>> = loop {{}}; future"
        line = function(self.syntax.generics(item["generics"]), ", ".join(inputs), output, body)
        return ("async " if item["header"]["is_async"] else "") + line.replace("NAME", name, 1)
