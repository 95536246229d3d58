/** A provider leaves an edit out of its index, and may withhold the proof that would show it. */
import { routeOf } from "../lies/answers.js";
import { errorsOf, fill, startAuthorAndReader } from "../support/author-and-reader.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function startHiding(world: World) {
  const story = await startAuthorAndReader(world);
  await story.mark("hidden");
  await fill(story.author);
  await story.author.close();
  const lies = { withholdsProof: true };
  world.network.wrap(story.team.provider.url, (server) => ({
    async fetch(request, from) {
      const route = routeOf(request.url);
      if (route === "open") return new Response(null, { status: 404 });
      while (lies.withholdsProof && ["range", "outline"].includes(route)) await world.sleep(1_000);
      const response = await server.fetch(request, from);
      if (route !== "heads") return response;
      return new Response((await response.text()).replace(/"(last|snapshot)":"\w*"/g, '"$1":""'));
    },
    socket: (...args) => server.socket(...args),
  }));
  return { ...story, lies };
}

test("a page reports a proof that does not arrive, and gets the edit once it does", async (world) => {
  const { reader, open, lies } = await startHiding(world);
  const page = open(reader, "page");
  const errors = errorsOf(page);
  await page.whenSynced;
  await world.sleep(25_000);
  expect(errors).toEqual([]);
  await world.sleep(10_000);
  expect([errors, page.synced, page.completeness]).toEqual([["client/no-progress"], true, "indexed"]);
  await page.type("It still saves.").whenDurable();
  lies.withholdsProof = false;
  await world.sleep(70_000);
  expect([page.doc.getMap("marks").has("hidden"), page.completeness]).toEqual([true, "proven"]);
});

test("a server's read and edit have the hidden edit, or fail", async (world) => {
  const { team, lies } = await startHiding(world);
  const { readDocument, editDocument } = team.node.imports.keeper;
  const stream = team.admin;
  const hasEdit = (doc): boolean => doc.getMap("marks").has("hidden");
  expect(await refusal(readDocument(stream, "page"))).toMatch(/^client\/no-progress.*proof/s);
  lies.withholdsProof = false;
  expect(hasEdit(await readDocument(stream, "page", { prove: false }))).toBe(false);
  expect(hasEdit(await readDocument(stream, "page"))).toBe(true);
  expect(await editDocument(stream, "page", hasEdit)).toBe(true);
});
