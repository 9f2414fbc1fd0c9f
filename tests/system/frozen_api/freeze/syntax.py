"""Turns the types in rustdoc's JSON back into Rust source."""

from dataclasses import dataclass, field, replace
from typing import Any

Json = dict[str, Any]

# rustdoc names a foreign item by its definition, which is often in a private module. An item that is not listed here
# is assumed to be exported at the root of its crate, or in a top-level module of `std`.
FOREIGN_PATHS = {
    "fred::clients::client::Client": "fred::clients::Client",
    "fred::error::Error": "fred::error::Error",
    "fred::types::args::Value": "fred::types::Value",
    "fred::types::config::Config": "fred::types::config::Config",
    "object_store::path::Path": "object_store::path::Path",
    "redis_protocol::resp3::types::BytesFrame": "fred::types::Resp3Frame",
    "sqlx_core::pool::connection::PoolConnection": "sqlx::pool::PoolConnection",
    "tokio_util::sync::cancellation_token::CancellationToken": "tokio_util::sync::CancellationToken",
}
FACADES = {"futures_core": "futures_util", "serde_core": "serde"} | {
    f"sqlx_{part}": "sqlx" for part in ("core", "mysql", "postgres", "sqlite")
}


class Unnameable(Exception):
    """The item has no public path."""


def tagged(value: Json | str) -> tuple[str, Any]:
    """Returns the variant and the content of a serialized enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def angled(parts: list[str]) -> str:
    return f"<{', '.join(parts)}>" if parts else ""


@dataclass(frozen=True)
class Syntax:
    """Renders the types of one crate."""

    # The definition of each item ID.
    definitions: dict[int, str]
    # The public path of each definition in the frozen crates.
    public: dict[str, str]
    self_type: str = "Self"
    # The values of `Self::Name` in the current impl.
    associated: dict[str, Json] = field(default_factory=dict)
    # The name for an elided lifetime.
    elided: str | None = None
    # Bounds to add to each `impl Trait`.
    extra: tuple[str, ...] = ()

    def name(self, item: int) -> str:
        definition = self.definitions[item]
        if path := self.public.get(definition) or FOREIGN_PATHS.get(definition):
            return path
        crate, *rest = definition.split("::")
        if crate.startswith("leasehold"):
            raise Unnameable(definition)
        if crate in ("alloc", "core", "std"):
            return f"std::{rest[0]}::{rest[-1]}"
        return f"{FACADES.get(crate, crate)}::{rest[-1]}"

    def path(self, path: Json, constraints: tuple[str, ...] = ()) -> str:
        name = self.name(path["id"])
        kind, args = tagged(path["args"] or {"angle_bracketed": {"args": [], "constraints": []}})
        if kind == "parenthesized":
            inner = replace(self, elided=None)
            output = f" -> {inner.type(args['output'])}" if args["output"] else ""
            return f"{name}({', '.join(map(inner.type, args['inputs']))}){output}"
        parts = [
            self.lifetime(value) if kind == "lifetime" else self.type(value)
            for kind, value in map(tagged, args["args"])
        ]
        for constraint in args["constraints"]:
            kind, value = tagged(constraint["binding"])
            binding = f" = {self.type(value['type'])}" if kind == "equality" else f": {self.bounds(value)}"
            parts.append(constraint["name"] + binding)
        if name == "std::iter::IntoIterator" and self.extra:
            parts.append("IntoIter: Send")
        return name + angled(parts + list(constraints))

    def lifetime(self, name: str | None) -> str:
        return name if name and name != "'_" else self.elided or "'_"

    def binder(self, params: list[Json]) -> str:
        return f"for{angled([param['name'] for param in params])} " if params else ""

    def bounds(self, bounds: list[Json]) -> str:
        parts = []
        for kind, value in map(tagged, bounds):
            if kind == "trait_bound":
                maybe = "?" if value["modifier"] == "maybe" else ""
                parts.append(self.binder(value["generic_params"]) + maybe + self.path(value["trait"]))
            elif kind == "outlives":
                parts.append(self.lifetime(value))
            else:
                parts.append(f"use<{', '.join(tagged(captured)[1] for captured in value)}>")
        return " + ".join(parts)

    def type(self, type_: Json) -> str:
        kind, value = tagged(type_)
        match kind:
            case "resolved_path":
                return self.path(value)
            case "generic":
                return self.self_type if value == "Self" else str(value)
            case "primitive":
                return "!" if value == "never" else str(value)
            case "tuple":
                return f"({', '.join(map(self.type, value))}{',' if len(value) == 1 else ''})"
            case "slice":
                return f"[{self.type(value)}]"
            case "array":
                return f"[{self.type(value['type'])}; {value['len']}]"
            case "borrowed_ref":
                target = self.type(value["type"])
                target = f"({target})" if target.startswith(("dyn ", "impl ")) else target
                lifetime = f"{self.lifetime(value['lifetime'])} ".removeprefix("'_ ")
                return f"&{lifetime}{'mut ' if value['is_mutable'] else ''}{target}"
            case "impl_trait":
                return "impl " + " + ".join([self.bounds(value), *self.extra])
            case "dyn_trait":
                traits = [self.binder(one["generic_params"]) + self.path(one["trait"]) for one in value["traits"]]
                return "dyn " + " + ".join(traits + ([value["lifetime"]] if value["lifetime"] else []))
            case "qualified_path":
                if value["self_type"] == {"generic": "Self"} and value["name"] in self.associated:
                    return self.type(self.associated[value["name"]])
                owner = self.type(value["self_type"])
                # The path of the trait is empty where the source has the short form.
                if value["trait"] and value["trait"]["path"]:
                    owner = f"<{owner} as {self.path(value['trait'])}>"
                return f"{owner}::{value['name']}"
        raise NotImplementedError(f"the type {type_}")

    def generics(self, *scopes: Json) -> tuple[list[str], list[str]]:
        """Returns the named parameters of `scopes`, lifetimes first, and all their bounds as predicates."""
        lifetimes, types, predicates = [], [], []
        for scope in scopes:
            for param in scope["params"]:
                kind, value = tagged(param["kind"])
                if kind == "lifetime":
                    lifetimes += [param["name"]] if param["name"] != "'_" else []
                    predicates += [f"{param['name']}: {other}" for other in value["outlives"]]
                elif kind != "type":
                    raise NotImplementedError(f"the parameter {param}")
                elif not value["is_synthetic"]:
                    types.append(param["name"])
                    if value["bounds"]:
                        predicates.append(f"{param['name']}: {self.bounds(value['bounds'])}")
            for kind, value in map(tagged, scope["where_predicates"]):
                if kind != "bound_predicate":
                    raise NotImplementedError(f"the predicate {value}")
                subject = self.binder(value["generic_params"]) + self.type(value["type"])
                predicates.append(f"{subject}: {self.bounds(value['bounds'])}")
        return lifetimes + types, predicates
