//! Simulates a rush on one product: each customer orders again as soon as it has an answer.

use std::error::Error;
use std::time::Instant;

use leasehold::Client;
use tokio::sync::mpsc;

use crate::shop::{self, Answer, Stock};

const CUSTOMERS_PER_CLIENT: usize = 40;
const SECONDS: usize = 3;
const ITEMS: i64 = 100_000;

pub(crate) async fn run(url: &str, stock: &Stock) -> Result<(), Box<dyn Error>> {
    stock.reset(ITEMS).await?;
    let (sender, mut answers) = mpsc::unbounded_channel();
    let started = Instant::now();
    let second = move || usize::try_from(started.elapsed().as_secs()).unwrap_or(SECONDS);
    for _ in 0..3 {
        let product = Client::connect(url).await?.lock("orders:42")?;
        for _ in 0..CUSTOMERS_PER_CLIENT {
            let product = product.clone();
            let stock = stock.clone();
            let sender = sender.clone();
            tokio::spawn(async move {
                while second() < SECONDS {
                    let answer = shop::order(&product, &stock)
                        .await
                        .map_err(|error| format!("an order failed: {error}"));
                    if sender.send(answer).is_err() {
                        break;
                    }
                }
            });
        }
    }
    drop(sender);

    let mut sold = [0; SECONDS];
    let mut busy = [0; SECONDS];
    while let Some(answer) = answers.recv().await {
        let now = second().min(SECONDS - 1);
        match answer? {
            Answer::Sold => sold[now] += 1,
            Answer::Busy => busy[now] += 1,
            Answer::SoldOut => return Err("the product sold out".into()),
        }
    }
    for (second, (sold, busy)) in (1..).zip(sold.iter().zip(busy)) {
        println!("          second {second}: {sold} sold, {busy} refused as busy");
    }
    if sold.contains(&0) {
        return Err("the lock stopped serving".into());
    }
    let total = sold.iter().sum();
    if stock.count().await? != (ITEMS - total, total) {
        return Err(format!("the stock does not match the {total} sales").into());
    }
    println!("          => {total} sold, none failed, and the stock is correct");
    Ok(())
}
