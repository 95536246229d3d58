/** Clients of a provider's demo stream. Each sets only the options that a loopback provider needs. */
import type { ConnectOptions, HolderKey } from "remuda";
import { expect } from "vitest";
import type { Tab } from "./device.js";
import type { Provider } from "./provider.js";
import type { World } from "./world.js";

export const STANDARD = ["--class", "standard"];
export const CONSUMER = { verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE"] };

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const bytes = (digits: string): Uint8Array<ArrayBuffer> => Uint8Array.from(Buffer.from(digits, "hex"));

export const textOf = (payload: Uint8Array | null): string | null => payload && new TextDecoder().decode(payload);

/** The code that a promise rejects with, or "ok". */
export const outcome = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => "ok",
    (error) => error.code ?? String(error),
  );

export async function collect<T>(source: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const each of source) all.push(each);
  return all;
}

const textsOf = (items): string[] =>
  items.flatMap((item) =>
    item.kind === "gap" ? ["gap"] : item.record === "application" ? [textOf(item.payload)] : [],
  );

/** Calls a `/demo` route. The request does not cross the network, so no fault affects it. */
export async function demo(provider: Provider, path: string, body?: object): Promise<ReturnType<typeof JSON.parse>> {
  const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await provider.fetch(new Request(`${provider.url}/demo/${path}`, post));
  if (!response.ok) throw new Error(await response.text());
  return JSON.parse((await response.text()) || "null");
}

/** Appends to the first lane as another producer. */
export async function write(provider: Provider, text: string, times = 1): Promise<void> {
  await demo(provider, "control/write", { lane: (await demo(provider, "info")).lanes[0].id, text, times });
}

interface UserOptions extends Partial<Omit<ConnectOptions, "grant">> {
  /** The name of the stored keys. */
  name?: string;
  holder?: HolderKey;
  schemes?: string[];
  /** Goes to the provider's grant route. */
  grant?: object;
  /** Whether the client follows the key stream and renews its grants. Otherwise its grant is fixed. */
  isMember?: boolean;
}

export type User = Awaited<ReturnType<typeof openUser>>;

/** Starts a provider with its control routes. `open` connects a tab to its demo stream. */
export function startDemo(world: World, ...flags: string[]) {
  const provider = world.provider(["--control", ...flags]);
  return { provider, open: (tab: Tab, options: UserOptions = {}) => openUser(world, provider, tab, options) };
}

async function openUser(world: World, provider: Provider, tab: Tab, given: UserOptions) {
  const { name = "default", holder, schemes = ["ws", "http"], grant, isMember, ...more } = given;
  const { remuda } = tab.imports;
  const info = await demo(provider, "info");
  const { publicKey, privateKey } = holder ?? (await remuda.holderKey(name));
  const memberKey = (isMember || more.dataKeys) && (await remuda.memberKey(name));
  const granted = async (terms: object): Promise<Uint8Array> =>
    bytes((await demo(provider, "grant", { holderKey: hex(publicKey), ...terms })).grant);
  const mainGrant = () => granted({ ...grant, ...(memberKey && { hpkeKey: hex(memberKey.publicKey) }) });
  const keyGrant = () => granted({ stream: info.keyStreamId, verbs: ["APPEND", "REPLAY"] });
  const options = {
    node: provider.url,
    context: info.context,
    streamId: info.streamId,
    grant: await mainGrant(),
    signer: privateKey,
    allowLoopback: true,
    endpoint: schemes.map((scheme) => `${provider.url.replace("http", scheme)}/cbqs`),
    ...(isMember && {
      renewGrant: mainGrant,
      keyStream: { memberKey, grant: await keyGrant(), renewGrant: keyGrant },
    }),
    ...more,
  };
  const client = await remuda.connect(options);
  const [failures, keyEvents] = [[] as string[], [] as string[]];
  client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  client.addEventListener("key", ({ detail: { state, generation, lastReadable } }) =>
    keyEvents.push(`${state} ${generation}${lastReadable === null ? "" : `, reads ${lastReadable}`}`),
  );
  let hasPublished = false;
  const lane = (index: number): string => info.lanes[index].id;
  const append = (text: string, index = 0) =>
    client.append({ lane: lane(index), payload: new TextEncoder().encode(text) });
  const verification = info.class === "fast" ? "scoped-proofs" : "receipts";
  const subscribe = (lanes = [0], spec = {}) => client.subscribe({ lanes: lanes.map(lane), verification, ...spec });
  return {
    client,
    /** What `connect` was given. */
    options,
    failures,
    keyEvents,
    lane,
    append,
    subscribe,
    put: async (text: string, index = 0) => (await append(text, index)).durable,
    connected: () => world.eventually(() => expect(client.status.connection).toBe("open")),
    outbox: async () => (await collect(client.outbox())).map((it) => ({ ...it, text: textOf(it.payload) })),
    stored: async (lanes = [0]) => textsOf(await subscribe(lanes).read(0, 1 << 24)),

    /** Publishes a data key, every byte of which is its generation plus 1. Resolves to the receipt. */
    async publishKey(generation: number, recipients: Uint8Array[] = [memberKey.publicKey]): Promise<Uint8Array> {
      // Before its first batch, the client must have read the key stream to its end.
      if (!hasPublished) await world.sleep(1_000);
      hasPublished = true;
      const seed = bytes(`302e020100300506032b657004220420${info.rotationSeed}`);
      const rotationKey = await tab.realm.scope.crypto.subtle.importKey("pkcs8", seed, "Ed25519", false, ["sign"]);
      const dataKey = new Uint8Array(32).fill(generation + 1);
      return client.publishKeyBatch({ generation, recipients, rotationKey, dataKey });
    },

    /** Iterates in the background. `ended` resolves to the code that ends it. */
    follow(lanes = [0], spec = {}) {
      const [end, items] = [new AbortController(), []];
      const run = async (): Promise<void> => {
        for await (const item of subscribe(lanes, { ...spec, signal: end.signal })) items.push(item);
      };
      const reader = {
        items,
        ended: outcome(run()),
        texts: () => textsOf(items),
        sees: (text: string) => world.eventually(() => expect(textsOf(items)).toContain(text)),
        stop(): Promise<string> {
          end.abort();
          return reader.ended;
        },
        async live() {
          const key = await subscribe(lanes, spec).key();
          await world.eventually(() =>
            expect(client.status.subscriptions.find((it) => it.key === key)?.state).toBe("live"),
          );
          return reader;
        },
      };
      return reader;
    },
  };
}
