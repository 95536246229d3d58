/** A sign-out's tombstone holds in each engine. Frames stand for tabs, because only Chromium has a driver here. */
import { join } from "node:path";
import { ENGINES, Machine } from "../../support/machine.mjs";
import { startHosted } from "../support/hosted.js";
import { servePackage } from "../support/package.js";
import { expect, test } from "../support/programs.js";
import { PRIVATE } from "../support/rust-app.js";

/** Runs in the browser, as the next two functions do. The frame hears of no sign-out, as if it had just woken. */
async function openFrame(path: string) {
  const frame = document.body.appendChild(Object.assign(document.createElement("iframe"), { src: path }));
  await new Promise((resolve) => frame.addEventListener("load", resolve));
  const tab = frame.contentWindow;
  while (!(tab.app ?? tab.rust)) await new Promise((resolve) => setTimeout(resolve, 50));
  tab.BroadcastChannel = class extends tab.BroadcastChannel {
    constructor(name: string) {
      super(name.includes("sign-out") ? crypto.randomUUID() : name);
    }
  };
  return tab;
}

async function inPackage() {
  const [first, second] = [await openFrame("/app.html"), await openFrame("/app.html")];
  const old = await first.app.remuda.connect("/access", { token: "ann" });
  await (await old.append({ lane: "chat", payload: "sent" })).durable;

  // The sign-out stalls before it deletes the records, and the next sign-in finishes it.
  const open = first.indexedDB.open.bind(first.indexedDB);
  const stalled = new Promise<() => void>((resolve) => {
    first.indexedDB.open = (name: string, ...version: number[]) => {
      const request = open(name, ...version);
      if (name !== "remuda") return request;
      first.indexedDB.open = open;
      const withhold = (handler: () => void) => request.addEventListener("success", () => resolve(handler));
      return Object.defineProperty(request, "onsuccess", { set: withhold });
    };
  });
  const leaving = first.app.remuda.signOut();
  const wake = await stalled;
  const next = await second.app.remuda.connect("/access", { token: "ann" });
  // A failed append stays in the outbox, as an unsent one does.
  await second.app.outcome((await next.append({ lane: "1".repeat(64), payload: "kept" })).durable);
  wake();
  await leaving;
  const { appends } = await second.app.remuda.countUnsent();

  second.Storage.prototype.getItem = () => null;
  await (await openFrame("/app.html")).app.remuda.signOut();
  const table = next.session.table("lane");
  const late = [await second.app.outcome(table.put("late", {})), await second.app.outcome(table.put("later", {}))];
  return { appends, late, lanes: await table.names() };
}

async function inCrate() {
  const [deaf, other] = [await openFrame("/rust/index.html"), await openFrame("/rust/index.html")];
  await Promise.all([deaf.rust.default(), other.rust.default()]);
  const old = await deaf.rust.App.connect(false);
  await old.put("chat", "sent");
  await other.rust.signOut("alice");
  const late = await old.queue("chat", "late").catch(() => "refused");
  const next = await other.rust.App.connect(false);
  await next.put("chat", "back");
  await old.signOut();
  await next.put("chat", "still signed in");
  return { late };
}

for (const engine of ENGINES)
  for (const [story, expected] of [
    [inPackage, { appends: 1, late: ["client/signed-out", "client/signed-out"], lanes: [] }],
    [inCrate, { late: "refused" }],
  ] as const)
    test(`${engine}, ${story.name}: an ended session writes nothing, and deletes nothing of the next`, async ({
      programs,
    }) => {
      const team = await startHosted(programs, PRIVATE);
      let report: (body: string) => void;
      const outcome = new Promise<string>((resolve) => (report = resolve));
      const listener = await servePackage(async (_, body) => void report(body));
      programs.cleanups.push(listener.close);
      team.page = `<!doctype html><body><script type="module">
        ${openFrame}
        document.cookie = "user=alice";
        const body = JSON.stringify(await (${story})().catch((error) => ({ error: error.stack + error })));
        await fetch("${listener.url}", { method: "POST", mode: "no-cors", body });
      </script>`;
      const machine = await Machine.start(engine, join(programs.folder, "profile"));
      const kill = machine.open(team.url);
      try {
        expect(JSON.parse(await outcome)).toEqual(expected);
      } finally {
        await kill();
        await machine.end();
      }
    });
