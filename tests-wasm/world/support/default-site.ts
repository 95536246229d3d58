/** An application that passes no option which a safe stream would need. */
import type { Remuda } from "remuda";
import type { CreateStreamOptions, StreamAdmin } from "remuda/admin";
import { uncheckedGrant } from "../../support/unchecked-grant.mjs";
import { MemoryState } from "./team.js";
import { APP, type World } from "./world.js";

export const DAY_MS = 86_400_000;
export const FOREVER = Number.MAX_SAFE_INTEGER;

export function startSite(world: World) {
  const [provider, server, node] = [world.provider(), world.process("server"), world.process("node")];
  const { admin } = server.imports;
  const owner = { node: provider.url, keys: admin.generateOwnerKeys(), state: new MemoryState() };
  const site = {
    provider,
    server,
    node,
    admin,
    owner,
    /** The stream that the access endpoint serves. */
    stream: undefined as StreamAdmin | undefined,
    create: (name: string, options: Partial<CreateStreamOptions> = {}): Promise<StreamAdmin> =>
      admin.createStream({ ...owner, name, ...options }),
    /** Starts the application's server, and serves the stream of this name. */
    async serve(name: string, options: Partial<CreateStreamOptions> = {}): Promise<StreamAdmin> {
      site.stream = await site.create(name, options);
      return site.stream;
    },
    join: (token: string): Promise<Remuda> => node.imports.remuda.connect(APP, { token }),
    async say(user: string, text: string): Promise<void> {
      await using client = await site.join(user);
      await (await (await client.messages("chat")).append(text)).durable;
    },
    /** The messages that a new device reads, as "author: text". */
    async read(): Promise<string[]> {
      await using client = await site.join("reader");
      const lines: string[] = [];
      for await (const { author, data } of await client.messages("chat", { through: "now" }))
        lines.push(`${author}: ${data}`);
      return lines;
    },
  };
  const authorize = ({ headers }: Request) => {
    const user = headers.get("authorization").slice(7);
    return user === "admin" ? { user, role: "admin" as const } : { user };
  };
  server.serve(APP, admin.accessHandler({ stream: () => site.stream, authorize, onError() {} }));
  return site;
}

export async function settingsOf(admin: StreamAdmin) {
  const [{ stream }, { authors }] = [await admin.read(), await (await admin.latest()).state.load()];
  return {
    class: stream.deliveryClass,
    encrypted: stream.encrypted,
    authors: authors !== undefined,
    retentionMs: Number(stream.config.retentionMs),
  };
}

/** A client that does not sign, like one with explicit options. */
export async function unsignedClient(site: ReturnType<typeof startSite>): Promise<Remuda> {
  const { context, streamId, nodes, endpoints, grant, key, dataKeys } = (await site.join("mallory")).setup.options;
  return site.node.imports.remuda.connect({
    ...{
      context,
      streamId,
      grant: uncheckedGrant(grant, site.owner.keys),
      node: nodes,
      endpoint: endpoints,
      signer: key,
    },
    ...(dataKeys && { dataKeys }),
    class: (await site.stream.read()).stream.deliveryClass,
    allowLoopback: true,
    laneNames: true,
  });
}

/** Makes the provider lack the owner's note of the stream's options, as after release 0.7.0. */
export async function spoilNote({ owner, streamId }: StreamAdmin): Promise<void> {
  await owner.chain.operate("POST", `/streams/${streamId}/certificates`, {
    put: { ["c".repeat(32)]: "00".repeat(64) },
  });
}

/** The codes of a client's `failure` events from now on. */
export function failuresOf(client: Remuda): string[] {
  const codes: string[] = [];
  client.addEventListener("failure", ({ detail }) => codes.push(detail.failure.code));
  return codes;
}
