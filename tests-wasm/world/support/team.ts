/** A provider, one stream, and an application server that signs in whoever a token or cookie names. */
import type { AccessOptions, Remuda } from "remuda";
import type { CreateStreamOptions, StateStore } from "remuda/admin";
import type { ProviderOptions, RemudaProvider, Room } from "remuda/yjs";
import type { Device } from "./device.js";
import type { Imports } from "./scripts.js";
import { APP, type World } from "./world.js";

/** The owner's state, as in a database that all of the owner's processes share. */
export class MemoryState implements StateStore {
  constructor(public rows = new Map<string, string>()) {}

  get(key: string): string | undefined {
    return this.rows.get(key);
  }

  compareAndSet(key: string, expected: string | null, value: string): boolean {
    if ((this.rows.get(key) ?? null) !== expected) return false;
    this.rows.set(key, value);
    return true;
  }
}

/** The options of a stream without encryption and authors. A test switches on those that it is about. */
export const PLAIN = { encrypted: false, authors: false };

/** Gives a stream the retention that it would have on a real chain, unless `kind` sets another. */
export function expiring<Kind extends Partial<CreateStreamOptions>>(kind: Kind): Kind {
  const retentionMs = (kind.class === "standard" ? 7 : 1) * 86_400_000;
  return { ...kind, config: { retentionMs, ...kind.config } };
}

export type Team = Awaited<ReturnType<typeof startTeam>>;

/** The stream is plain and expiring, unless `kind` says otherwise. `flags` go to the provider. */
export async function startTeam(world: World, kind: Partial<CreateStreamOptions> = {}, flags: string[] = []) {
  const [provider, server, node] = [world.provider(flags), world.process("server"), world.process("node")];
  const { accessHandler, createStream, generateOwnerKeys } = server.imports.admin;
  const owner = { node: provider.url, keys: generateOwnerKeys(), state: new MemoryState(), name: "team", ...PLAIN };
  const sessions: string[] = [];
  const team = {
    url: APP,
    provider,
    /** The process of the owner and the access endpoint. */
    server,
    /** The process of the clients that `join` opens. */
    node,
    owner,
    admin: await createStream({ ...owner, ...expiring(kind) }),
    /** By user: what `authorize` adds to the admission. */
    rights: {} as Record<string, object>,
    /** By user: what `authorize` returns in place of an admission. */
    decisions: {} as Record<string, "forbidden" | null>,
    userOf: (token: string): string => token,
    /** The status of a web page that is served in the access endpoint's place. */
    portal: 0,
    /** The access endpoint answers only after this has resolved. */
    delay: null as Promise<unknown> | null,
    requests: 0,
    activeRequests: 0,
    errors: [] as unknown[],
    join: (user: string, options: AccessOptions = {}): Promise<Remuda> =>
      node.imports.remuda.connect(APP, { token: user, ...options }),
    /** Signs `user` in, and returns the cookie of the new session. The cookie `user=NAME` is accepted too, and has no `sessionId`. */
    signIn: (user: string): string => `session=${sessions.push(user) - 1}`,
    /** A browser in which `user` has signed in by cookie. */
    device: (user: string): Device => Object.assign(world.device(user), { cookie: team.signIn(user) }),
    /** Opens a document of a client from `join`. */
    open: (remuda: Remuda | Promise<Remuda>, room?: Room, options?: ProviderOptions): Page =>
      openDocument(node.imports, remuda, room, options),
  };
  const handler = accessHandler({
    stream: () => team.admin,
    authorize({ headers }, { isActive }) {
      team.activeRequests += Number(isActive);
      const token = headers.get("authorization")?.slice(7);
      const [, named, session] = /user=(\w+)|session=(\d+)/.exec(headers.get("cookie")) ?? [];
      const user = token ? team.userOf(token) : (named ?? sessions[Number(session)]);
      if (user in team.decisions) return team.decisions[user];
      return user ? { user, sessionId: token ? undefined : session, ...team.rights[user] } : null;
    },
    onError: (error) => team.errors.push(error),
  });
  server.serve(APP, async (request) => {
    team.requests += 1;
    await team.delay;
    if (!team.portal) return handler(request);
    const headers = { "content-type": "text/html" };
    return new Response("<h1>Sign in to this network</h1>", { status: team.portal, headers });
  });
  return team;
}

/** A document with one text. */
export type Page = RemudaProvider & { readonly text: string; type(words: string): Page };

/** `imports` must be those of the tab or process that has the client. */
export function openDocument(
  { yjs, Y }: Imports,
  remuda: Remuda | Promise<Remuda>,
  room: Room = "page",
  options?: ProviderOptions,
): Page {
  const page = new yjs.RemudaProvider(remuda, room, new Y.Doc(), options) as Page;
  const text = page.doc.getText();
  page.type = (words) => {
    text.insert(text.length, words);
    return page;
  };
  return Object.defineProperty(page, "text", { get: () => text.toJSON() });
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
export const refusal = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => "accepted",
    ({ message }) => message,
  );
