//! Checks that no crate has an import cycle, and that the core's layers import only downward.

mod imports;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::LazyLock;

use imports::Graph;

/// The layers of the core crate, from top to bottom. docs/internals/architecture.md describes them.
const LAYERS: [&str; 30] = [
    "blocking",
    "memory",
    "client",
    "jobs",
    "primitives",
    "guard",
    "engine",
    "engine::closing",
    "engine::driver",
    "engine::tasks",
    "engine::ops",
    "engine::events",
    "engine::context",
    "engine::shutdown",
    "engine::state",
    "backend",
    "backend::memory",
    "backend::quorum",
    "backend::redis",
    "backend::redis::routing",
    "backend::redis::node",
    "backend::redis::conn",
    "backend::redis::codec",
    "backend::redis::scripts",
    "backend::api",
    "job_records",
    "calendar",
    "types",
    "lease",
    "base",
];

/// Both tests need this graph, which takes seconds to parse.
static CORE: LazyLock<Graph> = LazyLock::new(|| graph("leasehold/src/lib.rs"));

fn graph(root: &str) -> Graph {
    imports::graph(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates").join(root))
}

fn is_within(module: &str, parent: &str) -> bool {
    module.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// Returns the position of the module's innermost layer, counted from the top.
fn depth(module: &str) -> usize {
    LAYERS
        .iter()
        .rposition(|layer| is_within(module, layer))
        .unwrap_or_else(|| panic!("{module} is in no layer"))
}

fn reaches(graph: &Graph, from: &str, target: &str, visited: &mut BTreeSet<String>) -> bool {
    let mut next = graph[from].iter();
    next.any(|next| next == target || visited.insert(next.clone()) && reaches(graph, next, target, visited))
}

#[test]
fn core_layers_import_only_downward() {
    let graph = &*CORE;
    let mut violations = Vec::new();
    for (module, targets) in graph.iter().filter(|(module, _)| !module.is_empty()) {
        for target in targets {
            let allowed = if target.is_empty() {
                // The blocking API wraps the public one, which the crate root exports.
                is_within(module, "blocking")
            } else if is_within(target, "backend") && !is_within(target, "backend::api") {
                is_within(module, "client") || is_within(module, "backend") && depth(module) <= depth(target)
            } else {
                depth(module) <= depth(target)
            };
            if !allowed {
                violations.push(format!("{module} imports crate::{target}"));
            }
        }
    }
    assert!(graph.len() > 50, "only {} modules were found", graph.len());
    assert!(violations.is_empty(), "{violations:#?}");
}

#[test]
fn no_crate_has_an_import_cycle() {
    let mut cycles = Vec::new();
    let others =
        ["leasehold-fencing/src/lib.rs", "leasehold-cli/src/main.rs", "leasehold-testkit/src/lib.rs"];
    for (root, mut graph) in
        others.map(|root| (root, graph(root))).into_iter().chain([("leasehold", CORE.clone())])
    {
        assert!(graph.len() > 10, "only {} modules of {root} were found", graph.len());
        // The one exception: a client creates its builder, and the builder creates the client.
        if let Some(targets) = graph.get_mut("client::builder") {
            targets.retain(|target| !is_within(target, "client"));
        }
        let in_cycle = graph.keys().filter(|module| reaches(&graph, module, module, &mut BTreeSet::new()));
        cycles.extend(in_cycle.map(|module| format!("{root}: crate::{module}")));
    }
    assert!(cycles.is_empty(), "these modules are part of a cycle: {cycles:#?}");
}
