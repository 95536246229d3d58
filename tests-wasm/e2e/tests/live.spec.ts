/** Records that are painted, then confirmed or withdrawn, and appends that are void, by the package alone. */
import type { Page } from "@playwright/test";
import { join } from "node:path";
import type * as Package from "remuda";
import type { Provider } from "../support/provider.js";
import { ROOT } from "../support/root.js";
import { expect, test } from "../support/test.js";

interface Opened {
  remuda: Package.Remuda;
  lane: string;
  /** What came, in order: its kind, its place, and what it says. */
  came: { kind: string; place: string; messageId: string; reason: string | null }[];
  /** What the application was asked about. */
  lost: string[];
}

declare global {
  interface Window {
    live: Opened;
  }
}

/** How often the provider may be killed before an acknowledged record is lost with it. */
const ROUNDS = 5;

async function open(page: Page, provider: Provider): Promise<void> {
  await page.goto(`${provider.url}/README.md`);
  await page.evaluate(async () => {
    const entry = "/dist/index.js";
    const { connect, holderKey } = (await import(entry)) as typeof Package;
    const info = (await (await fetch("/demo/info")).json()) as Record<"context" | "streamId" | "endpoint", string> & { lanes: { id: string }[] };
    const holder = await holderKey();
    const holderKeyHex = [...holder.publicKey].map((byte) => byte.toString(16).padStart(2, "0")).join("");
    const answer = await fetch("/demo/grant", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ holderKey: holderKeyHex, verbs: ["APPEND", "CONSUME", "REPLAY"] }),
    });
    const { grant } = (await answer.json()) as { grant: string };
    const lost: string[] = [];
    const remuda = await connect({
      node: location.origin,
      context: info.context,
      streamId: info.streamId,
      grant: new Uint8Array(grant.match(/../g)!.map((pair) => parseInt(pair, 16))),
      signer: holder.privateKey,
      allowLoopback: true,
      endpoint: info.endpoint,
      onVoid: (appends) => {
        lost.push(...appends.map(({ payload }) => new TextDecoder().decode(payload!)));
        return appends;
      },
    });
    const opened: Opened = { remuda, lane: info.lanes[0]!.id, came: [], lost };
    window.live = opened;
    void (async () => {
      for await (const item of remuda.live({ lanes: [opened.lane] })) {
        if (item.kind !== "painted-record" && item.kind !== "withdrawn-record" && item.kind !== "record") continue;
        const { kind, brokerEpoch, sequence, messageId } = item;
        opened.came.push({ kind, place: `${brokerEpoch}/${sequence}`, messageId, reason: "reason" in item ? item.reason : null });
      }
    })();
  });
  await expect.poll(() => page.evaluate(() => window.live.remuda.status.connection)).toBe("open");
}

/** Appends, and waits until the provider has it. Gives its id. */
async function append(page: Page, text: string): Promise<string> {
  return page.evaluate(async (text) => {
    const { remuda, lane } = window.live;
    const ticket = await remuda.append({ lane, payload: new TextEncoder().encode(text) });
    await ticket.provisional;
    return ticket.messageId;
  }, text);
}

const came = (page: Page) => page.evaluate(() => window.live.came);

test("records are painted at once, then confirmed; what a void took is withdrawn, and the application has it sent again", async ({ page, provide }) => {
  const provider = await provide({ writer: 0, batchMs: 1_000, pages: join(ROOT, "pkg") });
  await open(page, provider);
  // The tail opens when it does, and what is durable by then is not painted: so until one is.
  await expect
    .poll(async () => {
      await append(page, "seen");
      return (await came(page)).some(({ kind }) => kind === "painted-record");
    })
    .toBe(true);

  // What ends an epoch is told to whoever has something durable of it.
  await expect.poll(async () => (await came(page)).some(({ kind }) => kind === "record")).toBe(true);

  // An acknowledged record is lost with the provider, unless its batch was faster than the kill.
  let lost: string | null = null;
  for (let round = 0; round < ROUNDS && lost === null; round++) {
    const id = await append(page, `round ${round}`);
    await provider.end("SIGKILL");
    await provider.start();
    const isConfirmed = async () => (await came(page)).some(({ kind, messageId }) => kind === "record" && messageId === id);
    await expect.poll(isConfirmed, { timeout: 30_000 }).toBe(true);
    if ((await page.evaluate(() => window.live.lost)).includes(`round ${round}`)) lost = id;
  }
  expect(lost, "a void").not.toBeNull();

  // Of each place: painted once at most and then decided once, or confirmed alone; each message is confirmed once.
  const isDecided = async () => {
    const all = await came(page);
    return all.filter(({ kind }) => kind === "painted-record").every(({ place }) => all.some((other) => other.place === place && other.kind !== "painted-record"));
  };
  await expect.poll(isDecided).toBe(true);
  const places = new Map<string, string[]>();
  for (const { kind, place, reason } of await came(page)) places.set(place, [...(places.get(place) ?? []), reason ?? kind]);
  for (const [place, kinds] of places) expect(["record", "painted-record,record", "painted-record,void"], place).toContain(kinds.join());
  const confirmed = (await came(page)).filter(({ kind }) => kind === "record").map(({ messageId }) => messageId);
  expect(new Set(confirmed).size).toBe(confirmed.length);
});
