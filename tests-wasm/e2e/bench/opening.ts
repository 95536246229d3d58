/**
 * Serial round trips of a first visit, from `connect(url)` to the first verified record or a synced document of a default stream.
 * They are the extra time on a slow line, divided by its round-trip time. TCP and TLS handshakes are not delayed.
 */
import { lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { DEFAULT_STREAM, put } from "../support/hosted.js";
import { median, print } from "../support/measuring.js";
import { test } from "../support/programs.js";
import type { Teammate } from "../support/team.js";
import { startVisitors } from "../support/visitors.js";

const [QUICK_MS, SLOW_MS] = [100, 400];

async function firstRecord(options: object): Promise<number> {
  const startMs = performance.now();
  for await (const item of (await team.connection()).subscribe({ lanes: ["chat"], ...options }))
    if (item.payload?.length === 5) return performance.now() - startMs;
  throw new Error("no record arrived");
}

/** `awaits` gives the connection to the provider only once it has opened. */
async function syncedDocument(awaits: boolean): Promise<number> {
  const startMs = performance.now();
  const provider = new team.RemudaProvider(
    awaits ? await team.connection() : team.connection(),
    "page",
    new team.Y.Doc(),
  );
  await provider.whenSynced;
  if (provider.doc.getText().length !== 2) throw new Error("the document is incomplete");
  return performance.now() - startMs;
}

async function roundTrips(
  visit: (visit: { page: string; latencyMs: number }) => Promise<Teammate>,
  measure: (visitor: Teammate) => Promise<number>,
): Promise<number> {
  const time = async (latencyMs: number): Promise<number> => {
    const visitor = await visit({ page: "team.html", latencyMs });
    const ms = await measure(visitor);
    await visitor.page.close();
    return ms;
  };
  const trips: number[] = [];
  for (let round = 0; round < 3; round++)
    trips.push(((await time(SLOW_MS)) - (await time(QUICK_MS))) / (SLOW_MS - QUICK_MS));
  return median(trips);
}

for (const [kind, options] of Object.entries({ standard: {}, fast: { from: "start" } }))
  test(`first record, ${kind}`, async ({ programs, context }) => {
    const { hosted, visit } = await startVisitors(programs, context, { ...DEFAULT_STREAM, class: kind });
    await put(await hosted.join("writer"), "hello");
    const trips = await roundTrips(visit, ({ run }) => run(firstRecord, options));
    print(`first verified record, ${kind} stream`, trips, "round trips");
  });

test("synced document", async ({ programs, context }) => {
  const { hosted, visit } = await startVisitors(programs, context, DEFAULT_STREAM);
  const [remuda, doc] = [await hosted.join("writer"), new Y.Doc()];
  const provider = new RemudaProvider(remuda, "page", doc);
  doc.getText().insert(0, "a");
  await provider.whenArchived();
  doc.destroy();
  // One more edit follows the snapshot.
  const later = new Y.Doc();
  later.getText().insert(0, "b");
  const [{ document: lane }, payload] = [await lanesOf(remuda, "page"), [0, ...Y.encodeStateAsUpdate(later)]];
  await (await remuda.append({ lane, payload: Uint8Array.from(payload) })).durable;
  for (const [name, awaits] of Object.entries({
    "synced document": false,
    "synced document, after `await connect`": true,
  }))
    print(name, await roundTrips(visit, ({ run }) => run(syncedDocument, awaits)), "round trips");
});
