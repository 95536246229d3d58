/** 500 WebSocket sessions on 50 streams of one host, each appending every two seconds, with a kill -9 halfway. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { follow, put } from "../support/hosted.js";
import { expect, TOKEN, test } from "../support/programs.js";

const [STREAMS, SESSIONS, PERIOD_MS, PHASE_MS] = [50, 10, 2_000, 20_000];
const report = (name: string, value: number, unit: string) =>
  console.log(`bench: host, ${name} = ${value.toFixed(1)} ${unit}`);

test("self-hosted provider", async ({ programs }) => {
  const host = await programs.host();
  const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: `${programs.folder}/state` };
  const streams = [];
  for (let index = 0; index < STREAMS; index++) {
    const kind = index % 2 ? "fast" : "standard";
    const admin = await createStream({ ...owner, name: `stream ${index}`, class: kind });
    const clients = await Promise.all(Array.from({ length: SESSIONS + 1 }, () => programs.own(admin.connect())));
    // The witness takes a position now and reads the rest after the kill, so it sees only what the provider kept.
    const witness = clients.pop();
    const items = witness.subscribe({ lanes: ["chat"] })[Symbol.asyncIterator]();
    await Promise.all([items.next(), put(witness, "start")]);
    await items.return();
    for (const client of clients) follow(client);
    streams.push({ kind, clients, witness, durable: [] });
  }
  const open = () =>
    streams.flatMap(({ clients }) => clients).filter(({ status }) => status.connection === "open").length;
  await expect.poll(open).toBe(STREAMS * SESSIONS);

  const latencies = { fast: [], standard: [] };
  let phase = "measuring";
  const writers = streams.flatMap(({ kind, clients, durable }) =>
    clients.map(async (client) => {
      while (phase !== "over") {
        await sleep(Math.random() * 2 * PERIOD_MS);
        const [text, startedMs] = [crypto.randomUUID().padEnd(200), performance.now()];
        await put(client, text);
        durable.push(text);
        if (phase === "measuring") latencies[kind].push(performance.now() - startedMs);
      }
    }),
  );
  await sleep(PHASE_MS);
  phase = "recovering";
  report(
    "peak memory",
    Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${host.child.pid}/status`, "utf8"))[1]) / 1024,
    "MiB",
  );
  const killedMs = performance.now();
  await host.end();
  await host.start();
  report("restart after kill -9", performance.now() - killedMs, "ms");
  await sleep(PHASE_MS);
  phase = "over";
  await Promise.all(writers);
  report("sessions open at the end", open(), "sessions");

  let lost = 0;
  for (const { witness, durable } of streams) {
    const { texts } = follow(witness);
    await put(witness, "end");
    await expect.poll(() => texts.at(-1)).toBe("end");
    lost += durable.filter((text) => !texts.includes(text)).length;
  }
  for (const [kind, times] of Object.entries(latencies)) {
    times.sort((a, b) => a - b);
    for (const rank of [50, 99])
      report(`${kind} append to durable, p${rank}`, times[Math.floor((times.length * rank) / 100)], "ms");
  }
  report("acknowledged as durable", streams.flatMap(({ durable }) => durable).length, "records");
  report("lost", lost, "records");
  expect(lost).toBe(0);
});
