/** Every sender of signed requests treats a 401, a silence, a redirect and a proxy's refusal alike. */
import type { Remuda } from "remuda";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const GROUP = { lane: "chat", group: "workers" };

const SENDERS: Record<string, { route: RegExp; send(team: Team, client: Remuda): Promise<unknown> }> = {
  "a file": {
    route: /\/files\//,
    send: ({ node }, client) => node.imports.files.putFile(client, "text", { lane: "chat", retryMs: 0 }),
  },
  "an export": {
    route: /\/range\?predecessors$/,
    send: ({ node }, client) => node.imports.inspect.exportEntries(client, { lanes: ["chat"], write: () => {} }),
  },
  "the worker": { route: /\/group$/, send: (_, client) => client.readGroup(GROUP) },
  "the owner": {
    route: /\/versions$/,
    async send(team, client) {
      await team.open(client).type("Text.").whenDurable();
      return team.server.imports.keeper.readDocumentAt(team.admin, "page", 0);
    },
  },
};

const nginx = (status: number, title: string, padding = 0): Response =>
  new Response(`<html>${" ".repeat(padding)}<head><title>${title}</title></head></html>`, { status });

const FAULTS: [name: string, answer: () => Response | Promise<Response>, cause: RegExp][] = [
  ["a body limit", () => nginx(413, "Entity Too Large", 500), /HTTP 413, Entity Too Large;.* a body of \d+ bytes/],
  ["a long error page", () => nginx(403, "Blocked", 100_000), /HTTP 403/],
  ["a lasting 401", () => nginx(401, "Authorization Required"), /HTTP 401, Authorization Required/],
  ["a redirect", () => new Response(null, { status: 302, headers: { location: "/login" } }), /it redirects/],
  ["a silence", () => new Promise(() => {}), /no answer in 20 s/],
];

/** `proxy` gets each request for `route` first. The provider gets those that it does not answer. */
async function start(world: World, route: RegExp, proxy: (team: Team) => Promise<Response | undefined>) {
  const team = await startTeam(world, { class: route.test("/group") ? "standard" : "fast" });
  const client = await team.join("alice");
  await put(client, "first");
  world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) => (route.test(request.url) && (await proxy(team))) || server.fetch(request, from),
  }));
  return { team, client };
}

for (const [sender, { route, send }] of Object.entries(SENDERS)) {
  test(`${sender} renews a grant that is revoked on the way`, async (world) => {
    let requests = 0;
    const { team, client } = await start(world, route, async ({ admin }) => {
      if (++requests === 1) await admin.revokeGrants();
      return undefined;
    });
    expect(await refusal(send(team, client))).toBe("accepted");
    expect(requests).toBeGreaterThan(1);
  });

  for (const [fault, answer, cause] of FAULTS)
    test(`${sender} reports ${fault} with its cause`, async (world) => {
      const { team, client } = await start(world, route, async () => answer());
      expect(await refusal(send(team, client))).toMatch(cause);
    });
}

test("refused requests share their renewals, and pause between them", async (world) => {
  const { route, send } = SENDERS["a file"];
  const { team, client } = await start(world, route, async () => nginx(401, "Refused"));
  team.requests = 0;
  const endMs = world.now + 8_000;
  while (world.now < endMs) await Promise.allSettled([send(team, client), send(team, client)]);
  expect(team.requests).toBe(4);
});

test("`readGroup` waits for a renewal through an outage of the endpoint", async (world) => {
  const { team, client } = await start(world, /\/group$/, async () => undefined);
  team.portal = 503;
  await team.admin.revokeGrants();
  const reading = client.readGroup(GROUP);
  await world.sleep(30_000);
  team.portal = 0;
  expect(await reading).toBeNull();
});

test("`readGroup` outlasts a leader that gives way", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const device = world.device();
  let token = "alice";
  await put(await device.open().imports.remuda.connect("/access", { token: () => token }), "first");
  const follower = await device.open().imports.remuda.connect("/access", { token: "alice" });
  token = null;
  await team.admin.revokeGrants();
  expect(await follower.readGroup(GROUP)).toBeNull();
});

for (const headers of [{}, { "retry-after": "20" }])
  test(`an export outlasts a short outage and a network change, with the headers ${JSON.stringify(headers)}`, async (world) => {
    const { route, send } = SENDERS["an export"];
    const endMs = world.now + 20_000;
    let refused = 0;
    const { team, client } = await start(world, route, async () =>
      world.now < endMs && ++refused ? new Response(null, { status: 503, headers }) : undefined,
    );
    const exporting = refusal(send(team, client));
    await world.sleep(8_000);
    client.online(true);
    expect([await exporting, refused === 1]).toEqual(["accepted", "retry-after" in headers]);
  });

const FORMS = { seconds: () => "40", "a date": (nowMs: number) => new Date(nowMs + 41_000).toUTCString() };

for (const [form, pause] of Object.entries(FORMS)) {
  const busy = (world: World) => new Response(null, { status: 503, headers: { "retry-after": pause(world.now) } });

  for (const [sender, { route, send }] of Object.entries(SENDERS))
    test(`${sender} sends nothing during a Retry-After in ${form}`, async (world) => {
      const atMs: number[] = [];
      const { team, client } = await start(world, route, async () =>
        atMs.push(world.now) > 1 ? undefined : busy(world),
      );
      while ((await refusal(send(team, client))) !== "accepted") await world.sleep(1_000);
      expect(atMs[1] - atMs[0]).toBeGreaterThanOrEqual(40_000);
    });

  test(`\`changes\` sends nothing during a Retry-After in ${form}`, async (world) => {
    const atMs: number[] = [];
    const { team } = await start(world, /changes/, async () => (atMs.push(world.now) > 1 ? undefined : busy(world)));
    const { name: _, ...owner } = team.owner;
    const pages = team.server.imports.admin.streamSet(owner).changes({ follow: true, onError() {} });
    await pages.next();
    expect(atMs[1] - atMs[0]).toBeGreaterThanOrEqual(40_000);
  });

  test(`a Retry-After in ${form} of the access endpoint holds up only its user`, async (world) => {
    const team = await startTeam(world);
    let requests = 0;
    world.network.wrap(team.url, (server) => ({
      fetch: async (request, from) =>
        request.headers.get("authorization") === "Bearer bob" && ++requests ? busy(world) : server.fetch(request, from),
    }));
    for (const _ of [1, 2, 3]) expect(await refusal(team.join("bob"))).toMatch(/access-unreachable.*503/);
    expect([requests, await refusal(team.join("alice"))]).toEqual([1, "accepted"]);
  });
}
