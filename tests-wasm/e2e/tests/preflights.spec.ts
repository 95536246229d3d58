/** A page whose provider and access endpoint are on other origins. An intercepted request has no preflight, so none is. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { accessHandler, createStream, generateOwnerKeys } from "remuda/admin";
import { Gateway } from "../support/gateway.js";
import { servePackage } from "../support/package.js";
import { expect, TOKEN, test } from "../support/programs.js";
import { PROTOCOLS, WORKERS } from "../support/protocols.js";
import { bearer, hostTopics } from "../support/topics-host.js";

const routeOf = (path: string): string => /\w+(?=\?|$)/.exec(path)[0];

test("only sessions, topics, feeds and the access endpoint have a preflight, once for each URL", async ({
  programs,
  page,
}) => {
  const gateway = await programs.own(new Gateway().listen());
  const script = async (path: string) => (WORKERS[path] ? { type: "text/javascript", text: WORKERS[path] } : null);
  const pages = await programs.own(servePackage(script));
  const provider = await hostTopics(programs, ["--feeds", "--origin", pages.url, "--url", gateway.url]);
  gateway.providerPort = Number(new URL(provider.url).port);
  await PROTOCOLS["a feed"].serve(provider.url);
  const owner = { node: gateway.url, token: TOKEN, keys: generateOwnerKeys(), state: join(programs.folder, "state") };
  const handler = accessHandler({
    stream: await createStream({ ...owner, name: "team" }),
    origins: [pages.url],
    authorize: ({ headers }) => ({ user: headers.get("authorization").slice(7) }),
  });
  const server = createServer(getRequestListener(handler, { overrideGlobalObjects: false })).listen(0, "127.0.0.1");
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server, "listening");
  const access = `http://127.0.0.1:${(server.address() as AddressInfo).port}/access`;
  const methods: string[] = [];
  server.on("request", ({ method }) => methods.push(method));

  await page.goto(pages.url);
  gateway.paths.length = 0;
  await page.evaluate(
    async ({ access, options }) => {
      const load = (entry: string) => import(`/pkg/dist/${entry}.js`);
      const [{ connect }, files, { openTopics, topicOf }, { openFeed }] = await Promise.all(
        ["index", "files", "streaming", "watchtower"].map(load),
      );
      const worker = () => new Worker("/topics.js", { type: "module" });
      const topics = await openTopics({ ...options, worker });
      const group = topicOf("group", "07".repeat(16));
      await topics.createGroup(group, { state: new Uint8Array(1) });
      await openFeed({ ...options, stream: "prices", cadence: { leastMs: 500, mostMs: 500 } });
      for (const token of ["ada", "bob"]) {
        const remuda = await connect(access, { token, transport: "long-poll" });
        await (await (await remuda.messages("chat")).append("hello")).durable;
        for await (const _ of await remuda.messages("chat", { through: "now" }));
        const file = await files.putFile(remuda, new Blob([token]), { lane: "chat" });
        await files.getFileBlob(remuda, file, { cache: false });
        await topics.confirmed(group, (await topics.send(group, new TextEncoder().encode(token))).number);
        await remuda.close();
      }
    },
    { access, options: { endpoint: gateway.url, allowLoopback: true, authorization: await bearer("ada") } },
  );

  const repeats = (route: string) => gateway.paths.filter((path) => routeOf(path) === route).length;
  for (const route of ["cbqs", "range", "Publish", "get_since"])
    await expect.poll(() => repeats(route)).toBeGreaterThan(1);
  expect(gateway.paths.join()).toContain("/files/");
  expect(gateway.preflights.filter((path) => !/^\/(streams|xmtp|watchtower)/.test(path))).toEqual([]);
  // Long-poll's two sessions may both start before the first preflight is answered.
  for (const path of gateway.preflights)
    expect(gateway.preflights.filter((it) => it === path).length, path).toBeLessThanOrEqual(
      routeOf(path) === "cbqs" ? 2 : 1,
    );
  expect(methods.filter((method) => method === "OPTIONS")).toHaveLength(1);
  const preflight = await fetch(access, { method: "OPTIONS", headers: { origin: pages.url } });
  expect(preflight.headers.get("access-control-max-age")).toBe("7200");
});
