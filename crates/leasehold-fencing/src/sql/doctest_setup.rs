// Included by the doc examples. Evaluates to an in-memory database and a token for `orders:42`.
{
    let pool = sqlx::sqlite::SqlitePoolOptions::new().max_connections(1).connect("sqlite::memory:").await?;
    sqlx::raw_sql(
        "CREATE TABLE stock (id INTEGER PRIMARY KEY, quantity INTEGER NOT NULL);
         INSERT INTO stock VALUES (42, 10)",
    )
    .execute(&pool)
    .await?;
    leasehold_fencing::SqliteFence::new("orders").migrate(&pool).await?;
    for statement in leasehold_fencing::SqliteRowFence::new("orders", "stock", "id").migration() {
        sqlx::query(sqlx::AssertSqlSafe(statement)).execute(&pool).await?;
    }
    (pool, leasehold_fencing::Token::new("orders:42", 7, [1; 16])?)
}
