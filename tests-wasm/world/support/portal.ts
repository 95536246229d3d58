/** An application with a stream for each tenant, an access endpoint for each, and one endpoint for unread marks. */
import type { ReadMark } from "remuda";
import type { ChangesOptions, StreamSetOptions, TenantChange } from "remuda/admin";
import { expiring, MemoryState, PLAIN } from "./team.js";
import { APP, type World } from "./world.js";

export type Portal = ReturnType<typeof startPortal>;

export function startPortal(world: World, kind: Partial<StreamSetOptions> = {}) {
  const [provider, server, node] = [world.provider(), world.process("server"), world.process("node")];
  const { admin, keeper } = server.imports;
  const owner = {
    node: provider.url,
    keys: admin.generateOwnerKeys(),
    state: new MemoryState(),
    ...PLAIN,
    ...expiring(kind),
  };
  const portal = {
    provider,
    server,
    node,
    admin,
    owner,
    streams: admin.streamSet(owner),
    /** By `user@tenant`: what `authorize` adds to the admission, or its refusal. */
    rights: {} as Record<string, object | "forbidden">,
    errors: [] as unknown[],
    cursor: null as string | null,
    join: (tenant: string, token = "alice") => node.imports.remuda.connect(`${APP}/${tenant}`, { token }),
    async say(tenant: string, text: string, lane = "chat"): Promise<void> {
      await using client = await portal.join(tenant);
      await (await client.append({ lane, payload: JSON.stringify(text) })).durable;
    },
    /** The positions of a lane's messages through the one with the text `last`, as a new device reads them. */
    async positions(tenant: string, last: string, lane = "chat"): Promise<string[]> {
      await using client = await portal.join(tenant);
      const positions: string[] = [];
      for await (const { data, position } of await client.messages(lane)) {
        positions.push(position);
        if (data === last) break;
      }
      return positions;
    },
    unread: (marks: ReadMark[], token = "alice") => node.imports.remuda.fetchUnread(`${APP}/unread`, marks, { token }),
    async type(tenant: string, name: string, words: string): Promise<void> {
      const stream = await portal.streams.get(tenant);
      await keeper.editDocument(stream, name, (doc) => doc.getText().insert(doc.getText().length, words));
    },
    text: async (tenant: string, document: string | { lane: string }): Promise<string> =>
      (await keeper.readDocument(await portal.streams.get(tenant), document)).getText().toJSON(),
    /** A new server's changes since the stored cursor. */
    async changes(options: ChangesOptions = {}): Promise<TenantChange[]> {
      const all: TenantChange[] = [];
      const names = (): string[] => ["plan", "notes", "chat"];
      for await (const page of admin.streamSet(owner).changes({ cursor: portal.cursor, names, ...options })) {
        all.push(...page.changes);
        portal.cursor = page.cursor;
      }
      return all;
    },
    recover: (name: string, more = {}) => admin.recoverStream({ ...owner, name, confirm: () => true, ...more }),
    /** The requests that `task` causes, as `METHOD /path`. */
    async requestsOf(task: () => Promise<unknown>): Promise<string[]> {
      const before = world.network.requests.length;
      await task();
      return world.network.requests.slice(before).map(({ line }) => line);
    },
  };
  const tenantOf = (request: Request): string => new URL(request.url).pathname.slice(1);
  function authorize({ headers }: Request, tenant: string) {
    const user = headers.get("authorization")?.slice(7);
    const rights = portal.rights[`${user}@${tenant}`];
    return rights === "forbidden" ? rights : user ? { user, ...rights } : null;
  }
  const onError = (error: unknown): number => portal.errors.push(error);
  const access = admin.accessHandler({
    authorize: (request) => authorize(request, tenantOf(request)),
    stream: (request) => portal.streams.get(tenantOf(request)),
    onError,
  });
  // Each request meets a server that has just started.
  const unread = (request: Request) => admin.streamSet(owner).unreadHandler({ authorize, onError })(request);
  server.serve(APP, (request) => (tenantOf(request) === "unread" ? unread : access)(request));
  return portal;
}
