/** A document opens in one request, and believes nothing of its answer. */
import type { BrowserContext } from "@playwright/test";
import { lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { open } from "../../world/lies/answers.js";
import { put } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";
import type { Teammate } from "../support/team.js";
import { startVisitors } from "../support/visitors.js";

const WHOLE = "snapshot, first, second";

/** A document with a snapshot and two later batches. A batch of another lane lies between them. */
async function start(programs: Programs, context: BrowserContext) {
  const { hosted, visit } = await startVisitors(programs, context);
  const [remuda, doc] = [await hosted.join("author"), new Y.Doc()];
  const provider = new RemudaProvider(remuda, "page", doc, { presence: false });
  doc.getText().insert(0, "snapshot");
  await provider.whenArchived();
  provider.destroy();
  programs.cleanups.push(() => doc.destroy());
  const [lane, later] = [(await lanesOf(remuda, "page")).document, new Y.Doc()];
  Y.applyUpdate(later, Y.encodeStateAsUpdate(doc));
  // Without an open document, the author publishes no further snapshot.
  const write = async (words: string): Promise<void> => {
    const before = Y.encodeStateVector(later);
    later.getText().insert(later.getText().length, words);
    const payload = Uint8Array.from([0, ...Y.encodeStateAsUpdate(later, before)]);
    await (await remuda.append({ lane, payload })).durable;
  };
  await write(", first");
  await put(remuda, "between");
  await write(", second");
  const reader = await visit({ page: "team.html" });
  const routes: string[] = [];
  reader.page.on("request", (request) =>
    routes.push(...(/(open|heads|get|history)$/.exec(request.url())?.slice(1) ?? [])),
  );
  return { reader, routes, write };
}

/** Opens the document, and returns its state when it is first synced. */
function sync({ run }: Teammate) {
  return run(async () => {
    await team.open().whenSynced;
    return [team.text.toJSON(), team.provider.completeness, team.provider.wsconnected, team.errors];
  });
}

test("a document is synced and proven after one request, which waits for no module or session", async ({
  programs,
  context,
}) => {
  const { reader, routes, write } = await start(programs, context);
  const answered = reader.page.waitForResponse(/open$/);
  const shownEarly = answered.then(() => reader.run(() => [team.text.toJSON(), team.provider.synced]));
  await context.route("**/*.wasm", (route) => shownEarly.then(() => route.continue()));
  reader.line.holdSockets(true);
  expect(await sync(reader)).toEqual([WHOLE, "proven", true, []]);
  expect(await shownEarly).toEqual(["", false]);
  // A slow machine may find the early answer too old, and ask again.
  expect(new Set(routes)).toEqual(new Set(["open"]));

  await write(", third");
  await reader.run(() => team.text.insert(0, "own, "));
  reader.line.holdSockets(false);
  await reader.sees(`own, ${WHOLE}, third`);
  await reader.run(() => team.provider.whenDurable());

  await reader.page.goto(reader.page.url());
  await write(", fourth");
  reader.line.holdSockets(true);
  expect(await sync(reader)).toEqual([`own, ${WHOLE}, third, fourth`, "proven", true, []]);
});

test("a bundle that leaves out a batch is not taken for the document", async ({ programs, context }) => {
  const { reader } = await start(programs, context);
  let lies = 0;
  await context.route("**/open", async (route) => {
    const response = await route.fetch();
    const { slots, encode } = open("open", await response.body());
    for (const { falsify } of slots.filter(({ path }) => path === "HistoryPage.batches")) {
      // The first batch goes. The rest is authentic, and ends at the head.
      lies += 1;
      falsify("newer", []);
    }
    await route.fulfill({ response, body: encode(new Uint8Array()) });
  });
  expect(await sync(reader)).toEqual([WHOLE, "proven", true, []]);
  expect(lies).toBeGreaterThan(0);
});

test("a provider without the route serves the document by the single routes", async ({ programs, context }) => {
  const { reader, routes } = await start(programs, context);
  await context.route("**/open", (route) =>
    route.fulfill({ status: 404, headers: { "access-control-allow-origin": "*" } }),
  );
  expect(await sync(reader)).toEqual([WHOLE, "proven", true, []]);
  expect(routes).toEqual(expect.arrayContaining(["open", "heads", "get"]));
});
