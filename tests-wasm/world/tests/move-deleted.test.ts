/** `moveDocument` and `deleteDocument` in each order. */
import { startOwned } from "../support/owner.js";
import { follow, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KIND = { encrypted: true, authors: true };
const DELETED = /^client\/history-missing.*has deleted this document/;

/** The document has the text "one two". Only its records still have the word "salary". */
async function prepareMove(world: World) {
  const team = await startOwned(world, KIND);
  const { admin: source } = team;
  const { createStream, moveDocument } = team.server.imports.admin;
  const target = await createStream({ ...team.owner, ...KIND, name: "private" });
  const page = (await team.load(await team.join("author"))).type("one salary two");
  await page.whenDurable();
  page.doc.getText().delete(4, 7);
  await page.whenArchived();
  const [from, to] = [await source.connect(), await target.connect()];

  return {
    team,
    page,
    move: (options = {}) => moveDocument({ from, to, document: "plan", ...options }),
    deleteOriginal: () => source.deleteDocument("plan"),
    stateWith(text: string): Uint8Array {
      const { Y } = team.server.imports;
      const doc = new Y.Doc();
      doc.getText().insert(0, text);
      return Y.encodeStateAsUpdate(doc);
    },
    /** The provider says that every lane of the source is deleted, and serves no snapshot of it. */
    claimDeletion(): void {
      team.server.link.network.wrap(team.provider.url, (server) => ({
        async fetch(request, sender) {
          const response = await server.fetch(request, sender);
          if (!request.url.includes(source.streamId)) return response;
          if (request.url.endsWith("/get")) return new Response(new Uint8Array());
          if (!request.url.endsWith("/heads")) return response;
          const heads = await response.json();
          for (const head of heads.lanes) Object.assign(head, { deleted: true, snapshot: "" });
          return Response.json(heads);
        },
      }));
    },
    /** Returns the copy's text and its proof. No record of the copy has the deleted word. */
    async readCopy(): Promise<string[]> {
      team.admin = target;
      const copy = team.open(await team.join("newcomer"), "plan");
      await copy.whenSynced;
      const { texts } = follow(to, "end", { lanes: "all", from: "start" });
      await (await to.append({ lane: "end", payload: "end" })).durable;
      await world.eventually(() => expect(texts).toContain("end"));
      expect(texts.join()).not.toContain("salary");
      return [copy.text, await copy.whenProven()];
    },
  };
}

test("a deleted document does not move", async (world) => {
  const { move, deleteOriginal, readCopy } = await prepareMove(world);
  await deleteOriginal();
  expect(await refusal(move())).toMatch(DELETED);
  expect((await readCopy())[0]).toBe("");
});

test("`include` stands in for a deleted document", async (world) => {
  const { move, deleteOriginal, stateWith, readCopy } = await prepareMove(world);
  await deleteOriginal();
  await move({ include: stateWith("own copy") });
  expect(await readCopy()).toEqual(["own copy", "expired"]);
});

test("a job that moves a document and then deletes it can run again", async (world) => {
  const { move, deleteOriginal, readCopy } = await prepareMove(world);
  const moved = await move();
  await deleteOriginal();
  expect(await move()).toEqual(moved);
  expect(await readCopy()).toEqual(["one two", "proven"]);
});

test("a move reports that the last edits may be lost if `redirect` deletes the original", async (world) => {
  const { page, move, deleteOriginal, readCopy } = await prepareMove(world);
  async function redirect(): Promise<void> {
    await page.type(" three").whenDurable();
    await deleteOriginal();
  }
  expect(await refusal(move({ redirect }))).toMatch(DELETED);
  expect((await readCopy())[0]).toBe("one two");
});

test("a false deletion refuses a move, and the original stays open", async (world) => {
  const { page, move, claimDeletion } = await prepareMove(world);
  claimDeletion();
  expect(await refusal(move())).toMatch(DELETED);
  await page.type(" three").whenDurable();
});

test("a false deletion never makes a copy of `include` proven", async (world) => {
  const { move, claimDeletion, stateWith, readCopy } = await prepareMove(world);
  claimDeletion();
  await move({ include: stateWith("own copy") });
  expect(await readCopy()).toEqual(["own copy", "expired"]);
});

test("a false deletion during a move hides no edit", async (world) => {
  const { page, move, claimDeletion, readCopy } = await prepareMove(world);
  async function redirect(): Promise<void> {
    await page.type(" three").whenDurable();
    claimDeletion();
  }
  await move({ redirect });
  expect(await readCopy()).toEqual(["one two three", "proven"]);
});
