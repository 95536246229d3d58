/** A self-hosted provider, one stream, and an application server that signs in whoever a token or cookie names. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { connect, type Remuda } from "remuda";
import { accessHandler, type CreateStreamOptions, createStream, generateOwnerKeys } from "remuda/admin";
import sirv from "sirv";
import { PAGES } from "./pages.js";
import { type Programs, TOKEN } from "./programs.js";
import { ROOT } from "./root.js";

/** The options of a stream without encryption and authors. A test switches on those that it is about. */
export const PLAIN = { encrypted: false, authors: false };

/** The settings that `createStream` has by default, for `startHosted`. */
export const DEFAULT_STREAM = { encrypted: true, authors: true, config: { retentionMs: Infinity } };

/** Gives a stream the retention that it would have on a real chain, unless `kind` sets another. */
export function expiring<Kind extends Partial<CreateStreamOptions>>(kind: Kind): Kind {
  const retentionMs = (kind.class === "standard" ? 7 : 1) * 86_400_000;
  return { ...kind, config: { retentionMs, ...kind.config } };
}

/** The stream is plain and expiring, unless `kind` says otherwise. */
export async function startHosted(programs: Programs, kind = {}, flags: string[] = [], data = "data") {
  const server = createServer().listen(0, "127.0.0.1");
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const host = await programs.host(["--origin", url, ...flags], data);
  const owner = {
    node: host.url,
    token: TOKEN,
    keys: generateOwnerKeys(),
    state: join(programs.folder, "state"),
    name: "team",
    ...PLAIN,
  };
  const team = {
    url,
    host,
    owner,
    admin: await createStream({ ...owner, ...expiring(kind) }),
    rights: {} as Record<string, object>,
    /** What `authorize` returns in place of an admission. */
    decisions: {} as Record<string, "forbidden" | null>,
    userOf: (token: string) => token,
    /** The status of the web page that is served in the access endpoint's place. */
    portal: 0,
    /** Where the access endpoint redirects its callers. */
    redirect: "",
    /** The access endpoint answers only after this has resolved. */
    delay: null as Promise<unknown> | null,
    /** The HTML at the root. */
    page: "",
    requests: 0,
    errors: [],
    join: (user: string, options = {}) => programs.own(connect(url, { token: user, ...options })),
  };
  const handler = accessHandler({
    stream: () => team.admin,
    authorize({ headers }) {
      const token = headers.get("authorization")?.slice(7);
      const user = token ? team.userOf(token) : /user=(\w+)/.exec(headers.get("cookie"))?.[1];
      if (user in team.decisions) return team.decisions[user];
      return user ? { user, ...team.rights[user] } : null;
    },
    onError: (error) => team.errors.push(error),
  });
  const [access, pages] = [getRequestListener(handler, { overrideGlobalObjects: false }), sirv(PAGES)];
  const rustApp = sirv(join(ROOT, "tests-wasm/rust-app"), { dev: true });
  server.on("request", async (request, response) => {
    if (request.url === "/" && team.page)
      return response.writeHead(200, { "content-type": "text/html" }).end(team.page);
    if (request.url.startsWith("/rust/"))
      return rustApp(Object.assign(request, { url: request.url.slice(5) }), response);
    if (request.url.split("?")[0] !== "/access") return pages(request, response);
    team.requests += 1;
    if (team.delay) await team.delay;
    if (team.redirect) response.writeHead(302, { location: team.redirect }).end();
    else if (team.portal)
      response.writeHead(team.portal, { "content-type": "text/html" }).end("<h1>Sign in to this network</h1>");
    else access(request, response);
  });
  return team;
}

export const put = async (remuda: Remuda, payload: string, lane = "chat") =>
  (await remuda.append({ lane, payload })).durable;

/** Iterates in the background. `ended` resolves to the code that ends it. */
export function follow(remuda: Remuda, lane = "chat", options = {}) {
  const texts: string[] = [];
  const run = async () => {
    for await (const item of remuda.subscribe({ lanes: [lane], ...options }))
      if (item.record === "application") texts.push(item.sealed ?? new TextDecoder().decode(item.payload));
  };
  return { texts, ended: run().catch(({ code }) => code) };
}

/** The message of a rejection, which starts with its code. */
export const refusal = (promise: Promise<unknown>) =>
  promise.then(
    () => "accepted",
    ({ message }) => message,
  );
