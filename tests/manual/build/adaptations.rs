//! What the tests change in each program of the manual.
//!
//! They may replace addresses, the schedule, single durations, and the body of the placeholder for the user's work. They
//! may also add timeout layers, and the caller of a job. The functions that the replacements call are in `programs/main.rs`.

/// A text of the page, and what replaces it. In the latter, `$` stands for the original text.
type Replacement = (&'static str, &'static str);

pub(crate) struct Adaptation {
    /// The variant of the tests' enum `Program`, or the name of a recipe's file.
    pub(crate) name: &'static str,
    pub(crate) source: &'static str,
    pub(crate) replacements: &'static [Replacement],
}

const REDIS: Replacement = (r#""redis://127.0.0.1""#, r#"&crate::setting("REDIS_URL")"#);
const POSTGRES: Replacement = (r#""postgres://localhost/shop""#, r#"&crate::setting("DATABASE_URL")"#);
const HTTP: Replacement = (r#""127.0.0.1:8080""#, r#"crate::setting("HTTP_ADDRESS")"#);
const SCHEDULE: Replacement = (r#"Schedule::new("0 2 * * *", "Europe/Berlin")?"#, "crate::schedule(&$)");
const RETRY_DELAY: Replacement =
    ("retry_after(Duration::from_secs(900))", "retry_after(crate::retry_delay())");
/// A busy machine must not reach these limits while a test keeps the work waiting.
const MAX_HOLD: Replacement = ("max_hold(Duration::from_secs(10))", "max_hold(Duration::from_secs(600))");
const CLOSE: Replacement = ("close_within(Duration::from_secs(20))", "close_within(crate::closing_limit())");
const REPORT: &str = "crate::work(&attempt.slot()).await?; $";
const SHIP: Replacement = (r#"println!("shipping order"#, r#"crate::work(&format!("order {id}")).await?; $"#);
const TIMEOUT_LAYERS: Replacement = (
    r#".layer(FenceLayer::new("lock:orders"))"#,
    r#".layer(axum::middleware::from_fn_with_state("inside", crate::time_out))
       $.layer(axum::middleware::from_fn_with_state("outside", crate::time_out))"#,
);

/// The programs of one page are listed in the order in which they appear there.
pub(crate) const ADAPTATIONS: &[Adaptation] = &[
    Adaptation { name: "Readme", source: "README.md", replacements: &[REDIS] },
    Adaptation { name: "CrateReadme", source: "crates/leasehold/README.md", replacements: &[REDIS] },
    Adaptation {
        name: "FencingReadme",
        source: "crates/leasehold-fencing/README.md",
        replacements: &[REDIS],
    },
    Adaptation {
        name: "Connecting",
        source: "docs/connecting.md",
        replacements: &[(r#""rediss://master.locks.abc123.euc1.cache.amazonaws.com:6379""#, REDIS.1)],
    },
    Adaptation {
        name: "AxumService",
        source: "docs/examples/axum_service.rs",
        replacements: &[
            (r#""0.0.0.0:8080""#, HTTP.1),
            MAX_HOLD,
            CLOSE,
            SHIP,
            (r#"println!("sending the outbox"#, r#"crate::work("outbox").await?; $"#),
        ],
    },
    Adaptation { name: "Fencing", source: "docs/fencing.md", replacements: &[REDIS, POSTGRES] },
    Adaptation { name: "Guide", source: "docs/guide.md", replacements: &[REDIS] },
    Adaptation { name: "Handlers", source: "docs/handlers.md", replacements: &[REDIS, HTTP, MAX_HOLD, SHIP] },
    Adaptation {
        name: "Semaphore",
        source: "docs/primitives.md",
        replacements: &[
            REDIS,
            ("max_hold(Duration::from_secs(30))", MAX_HOLD.1),
            (r#"println!("looking up"#, r#"crate::work("lookup").await?; $"#),
        ],
    },
    Adaptation { name: "Blocking", source: "docs/primitives.md", replacements: &[REDIS] },
    Adaptation {
        name: "RedissonOrders",
        source: "docs/redisson.md",
        replacements: &[REDIS, POSTGRES, MAX_HOLD],
    },
    Adaptation {
        name: "RedissonReport",
        source: "docs/redisson.md",
        replacements: &[
            REDIS,
            (r#"Schedule::new("0 0 2 * * *", "Europe/Berlin")?"#, SCHEDULE.1),
            (r#"println!("writing the report"#, REPORT),
        ],
    },
    Adaptation {
        name: "FencedService",
        source: "docs/reference/stores.md",
        replacements: &[POSTGRES, HTTP, TIMEOUT_LAYERS],
    },
    Adaptation {
        name: "GatedService",
        source: "docs/reference/stores.md",
        replacements: &[
            HTTP,
            TIMEOUT_LAYERS,
            (
                "Duration::from_secs(10)",
                r#"Duration::from_secs(crate::setting("WAIT_SECONDS").parse().unwrap())"#,
            ),
            ("tokio::fs::write(", "crate::write_slowly("),
        ],
    },
    Adaptation {
        name: "Report",
        source: "docs/scheduled-jobs.md",
        replacements: &[REDIS, SCHEDULE, RETRY_DELAY, (r#"println!("working under"#, REPORT)],
    },
    Adaptation {
        name: "Totals",
        source: "docs/scheduled-jobs.md",
        replacements: &[
            (
                "async fn update_totals",
                "async fn start() -> Result<(), leasehold::Error> { crate::scheduler().await?.run(update_totals).await } $",
            ),
            (r#"println!("replacing the totals"#, "crate::work(&crate::seconds(since..until)).await?; $"),
        ],
    },
    Adaptation {
        name: "Shutdown",
        source: "docs/shutdown.md",
        replacements: &[
            REDIS,
            HTTP,
            SCHEDULE,
            CLOSE,
            ("0..100", r#"0..crate::setting("PAGES").parse::<u32>().unwrap()"#),
            (r#"println!("writing page"#, "crate::work_on_page(attempt.slot()).await?; $"),
            // A test controls either the leader or the job.
            (
                r#"println!("sending the outbox"#,
                r#"if crate::is_set("OUTBOX_ENDS") { break; }
                   if crate::setting("PAGES") == "0" { crate::work("outbox").await?; } $"#,
            ),
        ],
    },
];

/// The examples whose functions the tests call in their own process.
pub(crate) const RECIPES: &[Adaptation] = &[
    Adaptation {
        name: "child_processes",
        source: "docs/reference/child-processes.md",
        replacements: &[
            ("client: &Client", "$, test_script: &str"),
            ("let script =", "let script = test_script; let _ ="),
        ],
    },
    Adaptation {
        name: "changing_schedules",
        source: "docs/reference/changing-schedules.md",
        replacements: &[(r#"println!("exporting"#, "work(&attempt).await?; $")],
    },
];
