/** Two members write under one Yjs id, and a page gets the later record first. All pages still agree, and keep the honest edit. */
import { encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { openDocument, type Page, put, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP, type World } from "../support/world.js";

const HONEST = "the honest edit";
const OPTIONS = { presence: false };

function baseOf({ node }: Team, template: string): Uint8Array {
  const { Y } = node.imports;
  const doc = Object.assign(new Y.Doc(), { clientID: 0 });
  doc.getText().insert(0, template);
  return Y.encodeStateAsUpdate(doc);
}

async function start(world: World, template = "") {
  const team = await startTeam(world, { authors: true });
  const options = { ...OPTIONS, base: template ? baseOf(team, template) : null };
  const mallory = await team.join("mallory");
  const device = team.device("alice");

  async function open(user: string): Promise<Page> {
    const page = team.open(await team.join(user), "page", options);
    await page.whenSynced;
    return page;
  }

  const founder = await open("founder");
  founder.doc.getMap("meta").set("title", "Plan");
  await founder.whenDurable();

  return {
    open,
    /** Alice misses `task` and two restarts, and then gets only new records. The returned function gives her the others, and perhaps the snapshot. */
    async hideFromAlice(task: () => Promise<unknown>): Promise<(withSnapshot: boolean) => void> {
      device.link.cut();
      await task();
      team.provider.restart();
      await put(mallory, "between the restarts");
      team.provider.restart();
      let refused = ["open", "history", "get"];
      world.network.wrap(team.provider.url, (server) => ({
        fetch: async (request, from) =>
          from === device.link && refused.includes(request.url.split("/").at(-1))
            ? new Response(null, { status: 503 })
            : server.fetch(request, from),
      }));
      device.link.restore();
      await world.sleep(30_000);
      return (withSnapshot) => {
        refused = withSnapshot ? [] : ["open", "get"];
      };
    },
    async openAsAlice() {
      const tab = device.open();
      const page = openDocument(tab.imports, await tab.imports.remuda.connect(APP), "page", options);
      await page.whenSynced;
      return { tab, page };
    },
    /** Mallory appends a text to another type, as the first edit of `clientID`. */
    async takeId(clientID: number): Promise<void> {
      const { Y, yjs } = team.node.imports;
      const doc = Object.assign(new Y.Doc(), { clientID });
      doc.getText("other").insert(0, "taken");
      const { document: lane } = await yjs.lanesOf(mallory, "page");
      await (await mallory.append({ lane, payload: encode(UPDATE, [], Y.encodeStateAsUpdate(doc)) })).durable;
    },
    async expectAgreement(pages: Page[]): Promise<void> {
      await world.sleep(60_000);
      const newcomer = await open("newcomer");
      const stateOf = ({ text, doc, synced, pendingDurable }: Page) => [
        text,
        `${doc.getText("other")}`,
        synced,
        pendingDurable,
      ];
      expect(stateOf(newcomer)).toEqual([template + HONEST, expect.any(String), true, 0]);
      for (const page of pages) expect(stateOf(page)).toEqual(stateOf(newcomer));
    },
  };
}

for (const way of ["as a record", "in a snapshot", "after a reload"])
  test(`a saved edit survives an earlier use of its id that arrives ${way}`, async (world) => {
    const { open, hideFromAlice, openAsAlice, takeId, expectAgreement } = await start(world);
    const bob = await open("bob");
    const { tab, page } = await openAsAlice();
    const reveal = await hideFromAlice(() => takeId(page.doc.clientID));
    await page.type(HONEST).whenDurable();
    if (way === "in a snapshot") await bob.whenArchived();
    if (way === "after a reload") await world.sleep(1_000).then(() => tab.close());
    reveal(way !== "as a record");
    await expectAgreement([way === "after a reload" ? (await openAsAlice()).page : page, bob]);
  });

test("a reader that gets a later use of an id first still shows the honest edit", async (world) => {
  const { open, hideFromAlice, openAsAlice, takeId, expectAgreement } = await start(world);
  const { page } = await openAsAlice();
  const bob = await open("bob");
  const reveal = await hideFromAlice(() => bob.type(HONEST).whenDurable());
  await takeId(bob.doc.clientID);
  await world.eventually(() => expect(`${page.doc.getText("other")}`).toBe("taken"));
  reveal(false);
  await expectAgreement([page, bob]);
});

test("a page with another `base` duplicates nothing when the earlier content arrives", async (world) => {
  const team = await startTeam(world, { authors: true });
  const open = async (user: string, template: string): Promise<Page> =>
    team.open(await team.join(user), "page", { ...OPTIONS, base: baseOf(team, template) });
  const alice = await open("alice", "Agenda 2026. ");
  await alice.whenSynced;
  await alice.type("one ").whenArchived();
  team.provider.restart();
  await alice.type("two ").whenArchived();
  team.provider.restart();

  const unwrap = world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      /\/(open|history|get)$/.test(request.url) ? new Response(null, { status: 503 }) : server.fetch(request, from),
  }));
  const bob = await open("bob", "Agenda 2027. ");
  await world.sleep(10_000);
  await alice.type("three").whenDurable();
  await world.sleep(10_000);
  unwrap();
  await world.sleep(60_000);
  expect([alice.text, bob.text]).toEqual(["Agenda 2026. one two three", "Agenda 2027. one two three"]);
});

test("a page that is read again keeps its `base`", async (world) => {
  const { open, hideFromAlice, openAsAlice, takeId, expectAgreement } = await start(world, "Plan: ");
  const bob = await open("bob");
  const { page } = await openAsAlice();
  const reveal = await hideFromAlice(() => bob.type(HONEST).whenDurable());
  await takeId(bob.doc.clientID);
  await world.eventually(() => expect(`${page.doc.getText("other")}`).toBe("taken"));
  reveal(false);
  await expectAgreement([page, bob]);
});
