/** Every field of the provider's answers has a row in `lies/fields.tsv`, which says whether it may be believed. */
import { readFileSync } from "node:fs";
import { test as vitest } from "vitest";
import { open, routeOf, TYPES } from "../lies/answers.js";
import { declaredFields } from "../lies/layout.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const FIELDS = readFileSync(new URL("../lies/fields.tsv", import.meta.url), "utf8")
  .split("\n")
  .map((line) => line.split("\t")[0]);
const unclassified = (fields: Iterable<string>) => [...fields].filter((field) => !FIELDS.includes(field));

vitest("every declared field of a binary answer is classified", () => {
  const declared = declaredFields(Object.values(TYPES));
  expect(declared).toContain("RangePage.has_earlier");
  expect(unclassified(declared)).toEqual([]);
});

for (const streamClass of ["fast", "standard"] as const) {
  test(`every field of a JSON answer about a ${streamClass} stream is classified`, async (world) => {
    const team = await startTeam(world, { class: streamClass, encrypted: true, authors: true });
    const seen = new Set<string>();
    world.network.wrap(team.provider.url, (server) => ({
      async fetch(request, from) {
        const [route, response] = [routeOf(request.url), await server.fetch(request, from)];
        const body = Buffer.from(await response.arrayBuffer());
        if (response.status === 200 && route !== "session")
          for (const { path } of open(route, body).slots) if (/^[a-z].*[.:]/.test(path)) seen.add(path);
        return new Response(body.length > 0 ? body : null, response);
      },
    }));
    team.rights.alice = { role: "admin" };
    const alice = await team.join("alice");
    if (streamClass === "fast") await team.open(alice).type("text").whenArchived();
    else await alice.createGroup({ lane: "chat", group: "workers" });
    await put(alice, "hello");
    await team.node.imports.files.putFile(alice, new Blob(["file"]), { lane: "chat" });
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    for await (const _ of team.server.imports.admin.streamSet(team.owner).changes());
    expect([...seen]).toContain(streamClass === "fast" ? "heads.lanes[].last" : "registry.providerKey");
    expect(unclassified(seen)).toEqual([]);
  });
}
