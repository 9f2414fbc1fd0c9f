//! Checks that code written for a released version still compiles.
//!
//! `released.rs` is a generated program that uses all public items of all releases. Nothing calls it, so it is only
//! type-checked. See `tests/system/compat/README.md`.
//!
//! Each release appends a module with the lines that are new. The modules keep the imports of a release away from
//! earlier lines. Otherwise a method of a later trait could take the place of an inherent method that was removed.
//!
//! The program has one line for each property, so a compiler error shows what broke. It pins paths, feature names, the
//! types of parameters, results and fields, generic bounds, `const`, trait impls, auto traits, `Send` futures, the
//! variants of exhaustive enums, and the ability to implement a trait. Additions and deprecations pass. Items with
//! `#[doc(hidden)]` and the supertraits that seal `Dialect` are not pinned. Hidden items that are deprecated are pinned,
//! and so are the paths of hidden re-exports, such as those at the root of `leasehold`.
//!
//! `cargo-semver-checks` is not used, because it does not compare types and needs its own build of the dependencies.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

#[allow(warnings, clippy::all, clippy::pedantic, reason = "frozen code cannot follow deprecations or lints")]
#[rustfmt::skip]
mod released;

/// Each release, the SHA-1 of its module, and its features, oldest first. Entries are only ever added.
const RELEASES: &[(&str, &str, &[&str])] = &[
    ("0.1.0", "f465afc803fcae02fa0f96949540f19db083a0e6", released::v0_1_0::FEATURES),
    ("0.2.0", "c73a342cdb2e609e5ce1756005061e71deb27039", released::v0_2_0::FEATURES),
    ("0.3.0", "6f28966b3b1bd1c14445807becded2d2a6a8a540", released::v0_3_0::FEATURES),
    ("0.4.0", "741851b109807080028681a4c773de15a99baf3a", released::v0_4_0::FEATURES),
    ("0.5.0", "691e997116a28b7c73631badd8992784892e6178", released::v0_5_0::FEATURES),
    ("0.6.0", "e0dc29b8d8b727c59436a254c78b6d8224b2f3f9", released::v0_6_0::FEATURES),
    ("0.7.0", "7e8ce710602ab143f9a79e3ca132c27b93052f36", released::v0_7_0::FEATURES),
    ("0.8.0", "68a7e05cec2c42c00195597385b7b5713c204121", released::v0_8_0::FEATURES),
    ("0.9.0", "73f07a2121b73f65e6401093b29e8cd676b46860", released::v0_9_0::FEATURES),
    ("0.10.0", "a8facfb5fe0ff10744529234e85dbbe614127400", released::v0_10_0::FEATURES),
    ("0.11.0", "5f8fdf17dfd21b1bb2e554321ce6f61432062230", released::v0_11_0::FEATURES),
    ("0.12.0", "361efeea01a49a67a07c9fe42278f1a91fcdce85", released::v0_12_0::FEATURES),
    ("0.13.0", "e17442ea7fb85783f41afcf6a0f9dcf4dcf41dae", released::v0_13_0::FEATURES),
    ("0.13.1", "80427e0a7b45a52cb8bf90ce1761ffc18717d81f", released::v0_13_1::FEATURES),
    ("0.13.2", "68d95af4a33d498683cff014e871e4e0da2ae797", released::v0_13_2::FEATURES),
    ("0.13.3", "3a7fc8ffdd303a79d3dcb7d65318c136c92c7353", released::v0_13_3::FEATURES),
    ("0.13.4", "54d7970c345a890bd355de6987bb75b1c312ab63", released::v0_13_4::FEATURES),
];

#[test]
fn the_module_of_every_release_is_intact() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("system/frozen_api/released.rs");
    let program = fs::read_to_string(path).unwrap();
    let (header, modules) = program.split_once('\n').unwrap();
    assert!(header.starts_with("//"), "no digest covers the first line, so it must be a comment");
    let mut modules = modules.split_inclusive("\n}\n");
    for (version, digest, _) in RELEASES {
        let found = sha1_smol::Sha1::from(modules.next().unwrap_or_default()).digest().to_string();
        assert_eq!(found, *digest, "the module of {version} is missing or has changed");
    }
    assert!(modules.next().is_none(), "the program has lines after the last release in RELEASES");
}

#[test]
fn every_release_with_frozen_scripts_has_a_module() {
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("system/compat")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if name.starts_with(|first: char| first.is_ascii_digit()) {
            assert!(
                RELEASES.iter().any(|(version, ..)| *version == name),
                "add {name} to the frozen program"
            );
        }
    }
}

#[test]
fn every_released_feature_exists() {
    let args = ["metadata", "--format-version=1", "--no-deps", "--offline"];
    let output = Command::new(env!("CARGO")).args(args).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let packages = metadata["packages"].as_array().unwrap();
    for (version, _, features) in RELEASES {
        for feature in *features {
            let (name, key) = feature.split_once('/').unwrap();
            let package = packages.iter().find(|package| package["name"] == name).unwrap();
            assert!(package["features"].get(key).is_some(), "the feature {feature} of {version} is missing");
        }
    }
}
