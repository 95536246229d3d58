/** A document opens in one request, and believes nothing of its answer. */
import { open } from "../lies/answers.js";
import { errorsOf, gate } from "../support/author-and-reader.js";
import type { Tab } from "../support/device.js";
import { holdModules } from "../support/module-download.js";
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const WHOLE = "snapshot, first, second";
const HANDSHAKE_MS = 2_000;

/** A document with a snapshot and two later batches. A batch of another lane lies between them. */
async function start(world: World) {
  const team = await startTeam(world, { encrypted: true });
  const [{ yjs, Y }, remuda] = [team.node.imports, await team.join("author")];
  const page = team.open(remuda, "page", { presence: false });
  await page.type("snapshot").whenDurable();
  // A snapshot is only as proven as its author's copy.
  await page.whenProven();
  await page.whenArchived();
  page.destroy();
  const [lane, later] = [(await yjs.lanesOf(remuda, "page")).document, new Y.Doc()];
  Y.applyUpdate(later, Y.encodeStateAsUpdate(page.doc));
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
  const device = team.device("reader");
  /** The reader's WebSockets and requests for documents so far. */
  const routes = (): string[] =>
    world.network.requests
      .filter(({ from }) => from === device.link.name)
      .flatMap(({ line }) => /^WS|(open|heads|get|history)$/.exec(line)?.[0] ?? []);
  /** Replaces the provider's answers to `open`. */
  const onOpen = (change: (answer: Response) => Promise<Response>) =>
    world.network.wrap(team.provider.url, (server) => ({
      fetch: (request, from) =>
        server.fetch(request, from).then((it) => (request.url.endsWith("/open") ? change(it) : it)),
    }));
  return { device, routes, write, onOpen };
}

/** Opens the document. `synced` is its state when it is first synced. */
function visit({ imports }: Tab) {
  const page = openDocument(imports, imports.remuda.connect("/access"));
  const errors = errorsOf(page);
  return { page, synced: page.whenSynced.then(() => [page.text, page.completeness, page.wsconnected, errors]) };
}

test("a document is synced and proven after one request, which waits for no module or session", async (world) => {
  const { device, routes, write } = await start(world);
  const [tab, module] = [device.open(), gate()];
  device.link.handshakeMs = HANDSHAKE_MS;
  void holdModules(tab, module.opened);
  const { page, synced } = visit(tab);
  await world.eventually(() => expect(routes()).toEqual(["open"]));
  await world.sleep(100);
  expect([page.text, page.synced]).toEqual(["", false]);
  module.open();
  expect(await synced).toEqual([WHOLE, "proven", true, []]);

  await write(", third");
  page.doc.getText().insert(0, "own, ");
  expect(routes()).toEqual(["open"]);
  await world.eventually(() => expect(page.text).toBe(`own, ${WHOLE}, third`));
  await page.whenDurable();

  const reloaded = await tab.reload();
  await write(", fourth");
  const before = routes().length;
  expect(await visit(reloaded).synced).toEqual([`own, ${WHOLE}, third, fourth`, "proven", true, []]);
  expect(routes().slice(before)).not.toContain("WS");
});

test("a bundle that leaves out a batch is not taken for the document", async (world) => {
  const { device, onOpen } = await start(world);
  let lies = 0;
  onOpen(async (answer) => {
    const { slots, encode } = open("open", Buffer.from(await answer.arrayBuffer()));
    for (const { falsify } of slots.filter(({ path }) => path === "HistoryPage.batches")) {
      // The first batch goes. The rest is authentic, and ends at the head.
      lies += 1;
      falsify("newer", []);
    }
    return new Response(encode(new Uint8Array()), answer);
  });
  expect(await visit(device.open()).synced).toEqual([WHOLE, "proven", true, []]);
  expect(lies).toBeGreaterThan(0);
});

test("a provider without the route serves the document by the single routes", async (world) => {
  const { device, routes, onOpen } = await start(world);
  onOpen(async () => new Response(null, { status: 404 }));
  expect(await visit(device.open()).synced).toEqual([WHOLE, "proven", true, []]);
  expect(routes()).toEqual(expect.arrayContaining(["open", "heads", "get"]));
});
