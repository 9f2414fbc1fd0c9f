// The driver of the peers in JavaScript: `driver.js PEER redis://ADDRESS` speaks the protocol of ../README.md.
//
// A peer is a module here, named after its package, with a `Client(url, lease)` in milliseconds: `lock(name)` is what
// a task keeps, `acquire(lock)` gives what `release(held)` takes, and `using(name, work)` renews while `work` runs.

import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";

const now = () => process.hrtime.bigint();
const unchanged = new Int32Array(new SharedArrayBuffer(4));
const say = (...words) => process.stdout.write(words.join(" ") + "\n");
const together = (tasks, work) => Promise.all(Array.from({ length: tasks }, (_, task) => work(task)));

async function pairs(client, name, tasks, count) {
  const locks = Array.from({ length: tasks }, (_, task) => client.lock(`${name}-${task}`));
  const began = now();
  await together(tasks, async (task) => {
    // These shares add up to `count`.
    for (let left = Math.floor((count + task) / tasks); left > 0; left--) {
      await client.release(await client.acquire(locks[task]));
    }
  });
  say("pairs", now() - began);
}

async function turns(client, name, tasks, hold, until) {
  const taken = await together(tasks, async () => {
    const lock = client.lock(name);
    const turns = [];
    for (let asked = now(); asked < until; asked = now()) {
      const held = await client.acquire(lock);
      const acquired = now();
      // setTimeout would round to whole milliseconds.
      if (acquired < until && hold > 0) Atomics.wait(unchanged, 0, 0, (hold / 1000) * (0.5 + Math.random()));
      turns.push(["turn", asked, acquired, now()].join(" "));
      await client.release(held);
    }
    return turns;
  });
  say([...taken.flat(), "done"].join("\n"));
}

async function hold(client, name, lines) {
  await client.using(name, async (signal) => {
    say("held", now());
    signal.addEventListener("abort", () => say("lost", now()));
    const { value } = await lines.next();
    if (value !== "release") throw new Error("a held lock knows only release");
  });
  say("released", now());
}

async function main([peer, url]) {
  const { Client } = await import(`./${peer}.js`);
  const client = new Client(url, 30_000);
  await client.redis.ping();
  const { version } = JSON.parse(await readFile(new URL(`node_modules/${peer}/package.json`, import.meta.url)));
  say("ready", peer, version);
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  for (let line = await lines.next(); !line.done && line.value !== "quit"; line = await lines.next()) {
    const [command, name, ...numbers] = line.value.split(" ");
    try {
      if (command === "pairs") await pairs(client, name, ...numbers.map(Number));
      else if (command === "turns") await turns(client, name, Number(numbers[0]), Number(numbers[1]), BigInt(numbers[2]));
      else if (command === "hold") await hold(new Client(url, Number(numbers[0])), name, lines);
      else throw new Error(`no command ${line.value}`);
    } catch (failure) {
      say("error", String(failure).replaceAll("\n", " "));
    }
  }
  process.exit();
}

await main(process.argv.slice(2));
