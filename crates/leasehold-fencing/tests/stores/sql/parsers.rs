//! Tests that the token parsers in SQL agree with the one in Rust.

use leasehold_fencing::{FenceError, SqlFence, Token, Tokens};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::{FenceCheck as _, on_each_server, sqlstate};
use leasehold_testdb::tokens::token;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use sqlx::raw_sql;

const CASES: usize = 400;

fn valid_token() -> impl Strategy<Value = String> {
    let resource = "[ab]|[ab]|\\PC{1,6}|[\\x01-\\x7f]{1,6}|#floor:?a?|[x ]{1023,1025}";
    let sequence = prop_oneof![0..3_u64, 0..=Token::MAX_SEQUENCE, Just(Token::MAX_SEQUENCE)];
    (resource, sequence).prop_map(|(resource, sequence)| token(&resource, sequence, 0xab).to_string())
}

/// Returns tokens whose parts are close to the limits of their syntax.
fn borderline_token() -> impl Strategy<Value = String> {
    prop_oneof![
        "(%[0-9A-Fa]{2}|%[C-F][0-9A-F](%[89AB][0-9A-F]){1,3}|%ED%[9AB]0%80|%2?)@7:(ab){16}",
        "a@(0?[0-9]{0,17}|900719925474099[12]|-1|\\+1):(ab){16}",
        "a@7:(ab){15}[a-gA]{1,3}[\\x0b\\u{85}\\u{a0}\\u{2028}]?",
    ]
}

fn token_with_inserted_character() -> impl Strategy<Value = String> {
    (valid_token(), any::<prop::sample::Index>(), "[ -~é\\x0b]").prop_map(|(mut text, place, inserted)| {
        text.insert_str(place.index(text.len() + 1), &inserted);
        text
    })
}

fn argument() -> impl Strategy<Value = String> {
    let token =
        prop_oneof![3 => valid_token(), 2 => borderline_token(), 1 => token_with_inserted_character()];
    let separator = prop_oneof![9 => "[ \\t\\n\\x0c\\r]{1,2}", 1 => "[\\x0b,\\u{2003}]?"];
    vec((token, separator), 1..=3)
        .prop_map(|parts| parts.into_iter().map(|(token, space)| token + &space).collect())
}

/// Parses `text`, and applies the further limits that the documentation of `fence_check` states.
fn expected_tokens(text: &str, can_store_nul: bool) -> Option<Tokens> {
    let tokens: Tokens = text.parse().ok()?;
    let can_store = |name: &str| {
        name.len() <= 1024 && !name.starts_with("#floor:") && (can_store_nul || !name.contains('\0'))
    };
    let are_distinct = tokens.windows(2).all(|pair| pair[0].resource() != pair[1].resource());
    (are_distinct && tokens.iter().all(|token| can_store(token.resource()))).then_some(tokens)
}

#[tokio::test]
async fn sql_and_rust_parse_random_arguments_alike() {
    let mut runner = TestRunner::deterministic();
    let strategy = argument();
    let arguments: Vec<_> = (0..CASES).map(|_| strategy.new_tree(&mut runner).unwrap().current()).collect();
    let valid = arguments.iter().filter(|text| expected_tokens(text, false).is_some()).count();
    assert!((CASES / 5..CASES * 4 / 5).contains(&valid), "{valid} arguments are valid");

    on_each_server!(|pool| {
        let is_mysql = sqlx::ConnectOptions::to_url_lossy(&*pool.connect_options()).scheme() == "mysql";
        for text in &arguments {
            let mut tx = pool.begin().await.unwrap();
            let checked = tx.fence_check_text(Some(text)).await;
            tx.commit().await.unwrap();
            let Some(tokens) = expected_tokens(text, is_mysql) else {
                assert_eq!(checked.map_err(|error| sqlstate(&error)), Err("LH003".to_owned()), "{text:?}");
                continue;
            };
            checked.unwrap_or_else(|error| panic!("{text:?}: {error}"));
            // The fence finds the mark only if the routine has stored the same three values.
            for ours in tokens.iter() {
                let duplicate = token(ours.resource(), ours.sequence(), 2);
                let outcome = SqlFence::new(ours.resource()).claim(&pool, &duplicate).await;
                assert_eq!(
                    outcome.as_ref().err().and_then(FenceError::stored),
                    Some(ours.mark()),
                    "{text:?}"
                );
            }
            raw_sql("DELETE FROM fence_mark").execute(&pool).await.unwrap();
        }
    });
}
