//! Data commands, expiry and scripts on one server.

use leasehold_model::Mode;
use leasehold_model::compare::{Pair, START, Step, replay, start};

use super::Steps as _;
use super::generate::{DATA, EXPIRY, INVALID, Random};
use super::{Seen, eval, words};

const KEYS: &[&str] = &["a", "b", "c", "d"];

#[tokio::test]
async fn data_commands_agree() {
    let mut random = Random::new();
    let Some((server, clock)) = start().await else { return };
    let mut pair = Pair::new(&server, Some(&clock), Mode::Standalone).await;
    let mut seen = Seen::default();
    pair.connect([1]).await;
    for is_full in [false, true, false, true, false] {
        pair.admin.call(&["CONFIG", "SET", "maxmemory", if is_full { "1" } else { "0" }]).await;
        pair.model.set_full(is_full);
        for _ in 0..if is_full { 400 } else { 1_500 } {
            if random.below(6) == 0 {
                pair.advance(random.pick(&[1, 499, 1_000, 1_000, 4_000, 39_000, -2_000])).await;
            }
            seen.add(
                pair.send(1, random.request(&[DATA, DATA, DATA, DATA, EXPIRY, EXPIRY, INVALID], KEYS)).await,
            );
        }
        pair.finish().await;
    }
    seen.assert_includes(&["WRONGTYPE", "OOM"]);
}

const SCRIPTS: &[&str] = &[
    "return",
    "return {1, 2.9, -2.9, true, false, 'x', {}, {{3}}, nil, 4}",
    "return {2^53, 1800000000000001, #KEYS, #ARGV, KEYS[1]}",
    "return {ok = 'FINE'}",
    "return {err = 'CODE text'}",
    "return {{err = 'CODE text'}, {ok = 1}, {err = 1}}",
    "return redis.error_reply('CODE text')",
    "return redis.error_reply('-CODE text')",
    "return redis.error_reply('word')",
    "error('text')",
    "error({err = 'CODE text'})",
    "return 1 + nil",
    "return missing",
    "global = 1",
    "return (",
    "return redis.call()",
    "return redis.pcall('GET', {})",
    "return redis.pcall('GET', true)",
    "return redis.pcall('SET', 'a', nil)",
    "return redis.pcall('NOTHING').err",
    "return redis.pcall('GET').err",
    "redis.call('SET', 'a', 'x') return redis.pcall('HLEN', 'a').err",
    "redis.call('SET', 'a', 'x') return {pcall(redis.call, 'INCR', 'a')}",
    "for i = 600, 1, -1 do redis.call('HSET', 'h', i, string.rep('x', 70)) end return redis.call('HGETALL', 'h')",
    "return {redis.call('MEMORY', 'USAGE', 'none'), type(redis.call('MEMORY', 'USAGE', 'a'))}",
    "return {pcall(function() return 1, 2 end)}",
    "return {type(redis.call('GET', 'none')), redis.call('TYPE', 'none').ok, redis.call('HMGET', 'none', 'f')}",
    "local all = {} for i, n in ipairs{1, -1.5, 0.1, 1e15 + 1, 2^53, 1e17, 2^63, 1e-5, 1/0} do \
     redis.call('SET', 'a', n) all[i] = redis.call('GET', 'a') end return all",
    "redis.call('SET', 'a', '9007199254740992') return redis.call('INCR', 'a')",
    "return {string.format('%d %.0f', 2^53, 2^53), 1800000000000001 .. '', tonumber('0x10'), tonumber('1e3')}",
    "return {redis.sha1hex(''), redis.sha1hex('a\\0\\255'), redis.REDIS_VERSION_NUM >= 0x70000}",
    "return string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')",
    "local at = redis.call('TIME')[1] * 1000 redis.call('SET', 'b', 1, 'PXAT', at + 5000) \
     return redis.call('PTTL', 'b')",
    "redis.call('SET', 'b', 1, 'PXAT', 1) return redis.call('EXISTS', 'b')",
];

#[tokio::test]
async fn lua_conversions_and_the_script_cache_agree() {
    let mut random = Random::new();
    if start().await.is_none() {
        return;
    }
    let mut requests: Vec<_> = SCRIPTS.iter().map(|script| eval(script, &["a"])).collect();
    let others =
        ["SCRIPT FLUSH", "EVAL return -1", "EVAL return 2 a", "EVAL return x", "INFO memory", "INFO crdt"];
    for _ in 0..500 {
        let script = random.pick(SCRIPTS);
        let digest = sha1_smol::Sha1::from(script).digest().to_string();
        requests.push(match random.below(10) {
            0 => words(random.pick(&others)),
            1 => words(&format!("EVALSHA {} 0", digest.to_uppercase())),
            2..6 => words(&format!("EVALSHA {digest} 1 a x")),
            _ => eval(script, &[]),
        });
    }
    let count = requests.len();
    let requests = requests.into_iter().map(|command| Step::Request(1, command));
    let program: Vec<_> =
        [Step::SetTime(START + 123_456), Step::Connect(1)].into_iter().chain(requests).collect();
    assert_eq!(replay(&program).await, count);
}
