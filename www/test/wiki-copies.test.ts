/** The search for a moved page's copy, after a restore has emptied the spaces that it went to. */
import { expect, it } from "vitest";
import * as Y from "yjs";
import { Copies } from "../server/copies.js";
import { verifyCopies } from "../server/originals.js";
import { rescuePages } from "../server/rescue.js";
import { Catalog } from "../wiki/catalog.js";
import { FileIndex } from "../wiki/files/file-index.js";

const copies = new Copies("root");

function emptySpace() {
  const doc = new Y.Doc();
  const saveTree = async () => undefined;
  const firstTreeLane = async () => "restored";
  return { tree: { doc }, catalog: new Catalog(doc), files: new FileIndex(doc), saveTree, firstTreeLane };
}

/** One page has moved through the spaces a, b, c and d. Its lane in each is that space's id. */
function sample(deletedIds: string[]) {
  const clients = { a: emptySpace(), b: emptySpace(), c: emptySpace(), d: emptySpace() };
  const ids = Object.keys(clients);
  for (const [index, id] of ids.entries()) {
    const client = clients[id];
    const formerLanes = ids.slice(0, index);
    client.catalog.addAll([{ lane: id, room: id, title: "Pay", parent: null, ...(index > 0 && { formerLanes }) }]);
    const former = formerLanes.at(-1);
    if (!former) continue;
    const forwarding = copies.seal(former, { space: id, client, page: client.catalog.page(id) });
    clients[former].catalog.depart(former, `#/${former}`, "move");
    clients[former].catalog.finishDeparture(former, "Pay", { tree: "first", state: [], forwarding });
  }
  const forwardingsOf = (id: string) => {
    const sealed = clients[id].catalog.copied(id)?.forwarding;
    return sealed ? { [id]: sealed } : {};
  };
  const spaces = {
    ids: ids.filter((id) => !deletedIds.includes(id)),
    deletedSpaces: deletedIds.map((id) => ({ id, forwardings: forwardingsOf(id) })),
    deletedPages: new Set<string>(),
    deletedFiles: new Set<string>(),
    open: async (id: string) => clients[id],
  };
  return { clients, spaces, find: () => copies.find(spaces, clients.a, clients.a.catalog.page("a")) };
}

it.each([[["b"]], [["c"]], [["b", "c"]]])(
  "a lost copy is listed again beyond the deleted spaces %j",
  async (deleted) => {
    const { clients, find } = sample(deleted);
    clients.d = emptySpace();
    expect(await find()).toMatchObject({ space: "d", page: { lane: "d", room: "d", title: "Pay" } });
  },
);

it("without forwardings, a copy is found beyond two deleted spaces", async () => {
  const { spaces, find } = sample(["b", "c"]);
  for (const space of spaces.deletedSpaces) space.forwardings = {};
  expect(await find()).toMatchObject({ space: "d" });
});

it("an original whose way ends in a deleted space stays stored, unless its own deletion is recorded", async () => {
  const { clients, spaces } = sample(["b", "c"]);
  for (const space of spaces.deletedSpaces) space.forwardings = {};
  clients.d = emptySpace();
  expect(await verifyCopies(clients.a, copies, spaces)).toMatchObject({ pages: [], obstacles: [{}] });
  spaces.deletedPages.add("a");
  const pages = [{ lane: "a" }];
  expect(await verifyCopies(clients.a, copies, spaces)).toMatchObject({ pages, deleted: pages, obstacles: [] });
});

it("a deleted space stays stored while a page's new space is unknown, unless the page is deleted there", async () => {
  const { clients, spaces } = sample(["c"]);
  const restored = emptySpace();
  restored.catalog.addAll([{ lane: "c", room: "c", title: "Pay", parent: null }]);
  const [{ forwardings }] = spaces.deletedSpaces;
  clients.d = emptySpace();
  await expect(rescuePages(restored, { c: "" }, copies, spaces)).rejects.toThrow("stays stored");
  spaces.ids = ["a", "b"];
  await expect(rescuePages(restored, forwardings, copies, spaces)).rejects.toThrow("stays stored");
  spaces.deletedSpaces.push({ id: "d", forwardings: {} });
  await expect(rescuePages(restored, forwardings, copies, spaces)).resolves.toBeUndefined();
});
