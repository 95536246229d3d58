/** A lost database connection and a wrong clock, in every engine. The page drives itself, so no browser needs a driver. */
import { join } from "node:path";
import { ENGINES, Machine } from "../../support/machine.mjs";
import { killConnections, shiftClock } from "../support/device-faults.js";
import { startHosted } from "../support/hosted.js";
import { servePackage } from "../support/package.js";
import { expect, test } from "../support/programs.js";

const FAULTS = `const faults = { storage: ${killConnections}, clock: ${shiftClock} };`;
const WORKER = `import "/pkg/dist/worker.js";
  ${FAULTS}
  const channel = new BroadcastChannel("faults");
  channel.onmessage = ({ data: [name, value] }) => channel.postMessage(faults[name](value));`;

/** Runs in the page. Returns the texts that the client has read, and whether it reported the lost connection. */
async function scenario(faults, { connect }) {
  const channel = new BroadcastChannel("faults");
  async function inject(name: string, value: unknown): Promise<void> {
    faults[name](value);
    channel.postMessage([name, value]);
    await new Promise((resolve) => channel.addEventListener("message", resolve, { once: true }));
  }
  async function until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const client = await connect("/access", { worker: () => new Worker("/worker.js", { type: "module" }) });
  const [texts, codes] = [[], []];
  client.addEventListener("failure", ({ detail }) => codes.push(detail.failure.code));
  const chat = client.subscribe({ lanes: ["chat"] });
  void (async () => {
    for await (const item of chat)
      if (item.record === "application") texts.push(new TextDecoder().decode(item.payload));
  })();
  await chat.caughtUp();
  const write = async (payload: string) => (await client.append({ lane: "chat", payload })).durable;

  for (const aheadMs of [600_000, -3_600_000, 0]) {
    await inject("clock", aheadMs);
    await write(`clock ${aheadMs}`);
    await until(() => Math.abs(aheadMs + client.status.clockOffsetMs) < 20_000);
  }
  for (const fault of ["throws", "closes", "aborts"]) {
    await inject("storage", fault);
    await write(fault);
  }
  await until(() => texts.length >= 6);
  return { texts, isReported: codes.includes("store/evicted") };
}

const PAGE = `<!doctype html><title>Device faults</title><script type="module">
  import * as remuda from "/pkg/dist/index.js";
  ${FAULTS}
  const result = await (${scenario})(faults, remuda).catch((error) => ({ error: String(error) }));
  await fetch("/result", { method: "POST", body: JSON.stringify(result) });
</script>`;

for (const engine of ENGINES) {
  test(`${engine} recovers from wrong clocks and lost database connections`, async ({ programs }) => {
    let result: unknown;
    const served = await servePackage(async (path, body) => {
      if (path === "/result") result = JSON.parse(body);
      if (path === "/worker.js") return { type: "text/javascript", text: WORKER };
      if (path !== "/access") return path === "/page" ? { type: "text/html", text: PAGE } : null;
      const headers = { authorization: "Bearer alice", "content-type": "application/json" };
      const answer = await fetch(`${team.url}/access`, { method: "POST", headers, body });
      return { type: "application/json", text: await answer.text() };
    });
    programs.cleanups.push(() => served.close());
    const team = await startHosted(programs, { encrypted: true }, ["--origin", served.url]);
    const machine = await Machine.start(engine, join(programs.folder, "profile"));
    programs.cleanups.push(() => machine.end(), machine.open(`${served.url}/page`));
    await expect.poll(() => result, { timeout: 100_000 }).toBeDefined();
    expect(result).toEqual({
      texts: ["clock 600000", "clock -3600000", "clock 0", "throws", "closes", "aborts"],
      isReported: true,
    });
  });
}
