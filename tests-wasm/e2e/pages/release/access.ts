/** What a user of an access endpoint does. Each call opens its own client. */
import { type AccessAnswer, connect, holderKey, type Item, memberKey, type Remuda, RemudaError } from "remuda";
import { httpSnapshotStore, lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { ALL_BYTES, hex, plain, take, text, unhex, until } from "./scenario.js";

export interface User {
  /** The path of the access endpoint. */
  path: string;
  user: string;
  offline?: boolean;
}

const REJECTION = "11".repeat(32);

export async function withClient<T>({ path, ...options }: User, use: (remuda: Remuda) => Promise<T>): Promise<T> {
  await using remuda = await connect(location.origin + path, { ...options, token: options.user });
  return await use(remuda);
}

type DocumentOptions = ConstructorParameters<typeof RemudaProvider>[3];

/** The client closes before the document, so leaving publishes no snapshot. */
export async function withDocument<T>(
  remuda: Remuda,
  name: string,
  use: (provider: RemudaProvider) => Promise<T>,
  options: DocumentOptions = {},
): Promise<T> {
  const provider = new RemudaProvider(remuda, name, new Y.Doc(), { presence: false, ...options });
  try {
    return await use(provider);
  } finally {
    await remuda.close();
    await provider.destroy();
  }
}

export async function syncedText(provider: RemudaProvider): Promise<string> {
  await provider.whenSynced;
  return provider.doc.getText().toString();
}

export function addText({ doc }: RemudaProvider, words: string): void {
  doc.getText().insert(doc.getText().length, words);
}

function label(item: Item): string {
  if (!("record" in item)) return item.kind;
  return item.record === "application" ? (item.sealed ?? String(text(item.payload))) : item.record;
}

/** An item without its number, which is local to one browser. */
const describe = (item: Item) => ({ label: label(item), ...plain({ ...item, item: undefined }) });

async function itemsThrough(items: AsyncIterable<Item>, last: string) {
  const taken = [];
  for await (const item of items) {
    taken.push(describe(item));
    if (label(item) === last) break;
  }
  return taken;
}

function codeOf(thrown: unknown): string {
  if (thrown instanceof RemudaError) return thrown.code;
  throw thrown;
}

async function floorOf(remuda: Remuda, lanes: string[] | "all") {
  const floors: string[] = [];
  remuda.addEventListener("status", ({ detail }) => {
    for (const { floor } of detail.subscriptions) if (floor !== null) floors.push(String(floor));
  });
  const refusal = await take(remuda.subscribe({ lanes })).then(() => "none", codeOf);
  return { refusal, floor: floors.at(-1) ?? null };
}

export const access = {
  /** Resolves to the durable place of the last record. */
  append: (user: User, lane: string, ...payloads: string[]) =>
    withClient(user, async (remuda) => {
      const places = [];
      for (const payload of payloads) places.push(await (await remuda.append({ lane, payload })).durable);
      return plain(places.at(-1));
    }),

  /** Stores an append without sending it. */
  queue: (user: User, lane: string, payload: string) =>
    withClient({ ...user, offline: true }, async (remuda) => void (await remuda.append({ lane, payload }))),

  /** Waits until the last append of the outbox has ended, and resolves to its outcome. */
  flush: (user: User) =>
    withClient(user, async (remuda) => {
      for (;;) {
        const { state, record, failure } = (await take(remuda.outbox())).at(-1) ?? {};
        if (state !== "queued" && state !== "sent") return plain({ state, record, failure });
        await remuda.wait(20);
      }
    }),

  /** Appends a record while subscribed. A new subscription of a fast stream starts at the head. */
  join: (user: User, lane: string, payload: string) =>
    withClient(user, async (remuda) => {
      const items = itemsThrough(remuda.subscribe({ lanes: [lane] }), payload);
      await until(() => remuda.status.subscriptions.some(({ state }) => state === "live"));
      await remuda.append({ lane, payload });
      await items;
    }),

  /** Stored and then new items, through the record `last`. */
  read: (user: User, lanes: string[] | "all", last: string) =>
    withClient(user, (remuda) => itemsThrough(remuda.subscribe({ lanes }), last)),

  /** How the provider refuses a subscription that is behind its retention floor. */
  floor: (user: User, lane: string) => withClient(user, (remuda) => floorOf(remuda, [lane])),

  /** As `floor`, and then as `read` from the floor. */
  readAfterGap: (user: User, lanes: string[] | "all", last: string) =>
    withClient(user, async (remuda) => {
      const floor = await floorOf(remuda, lanes);
      await remuda.subscribe({ lanes }).acceptGap();
      return { ...floor, items: await itemsThrough(remuda.subscribe({ lanes }), last) };
    }),

  stored: (user: User, lane: string) =>
    withClient({ ...user, offline: true }, async (remuda) => {
      const subscription = remuda.subscribe({ lanes: [lane] });
      return {
        boundary: plain(await subscription.boundary()),
        items: (await subscription.read(0n, ALL_BYTES)).map(describe),
        outbox: plain(await take(remuda.outbox())),
      };
    }),

  /** The code with which the access endpoint refuses the user. */
  admission: (user: User) => withClient(user, async () => "admitted").catch(codeOf),

  /** The answer of the access endpoint to the user's stored keys. */
  async answer({ path, user }: User): Promise<AccessAnswer> {
    const [holder, member] = await Promise.all([holderKey(user), memberKey(user)]);
    const response = await fetch(path, {
      method: "POST",
      headers: { authorization: `Bearer ${user}`, "content-type": "application/json" },
      body: JSON.stringify({ holderKey: hex(holder.publicKey), memberKey: hex(member.publicKey) }),
    });
    if (!response.ok) throw new Error(`${path}: HTTP ${response.status}`);
    return response.json();
  },

  /** Subscribes with the grant of an earlier answer, without renewing it. Resolves to the code of the refusal. */
  async refusal({ user }: User, { node, context, streamId, grant, endpoint, dataKeys, ...answer }: AccessAnswer) {
    await using remuda = await connect({
      ...{ node, context, streamId, endpoint, class: answer.class },
      grant: unhex(grant),
      signer: (await holderKey(user)).privateKey,
      storage: "memory",
      allowLoopback: true,
      ...(dataKeys && { dataKeys: [] }),
    });
    return await take(remuda.subscribe({ lanes: "all" })).then(() => "none", codeOf);
  },

  lanes: (user: User) => withClient(user, (remuda) => take(remuda.lanes())),

  closeLane: (user: User, lane: string) => withClient(user, async (remuda) => void (await remuda.closeLane(lane))),

  createGroup: (user: User, lane: string, group: string, leaseMs: number) =>
    withClient(user, async (remuda) => {
      await remuda.createGroup({ lane, group, visibilityTimeoutMs: BigInt(leaseMs) });
    }),

  /** Takes one delivery for each decision. `hold` leaves it leased. */
  consume: (user: User, lane: string, group: string, decisions: ("ack" | "reject" | "hold")[]) =>
    withClient(user, async (remuda) => {
      const deliveries = remuda.group({ lane, group });
      const taken = [];
      for (const decision of decisions) {
        const { value: delivery } = await deliveries.next();
        if (!delivery) throw new Error(`The group ${group} ended.`);
        if (decision === "ack") await delivery.ack();
        if (decision === "reject") await delivery.reject(REJECTION);
        const { payload, attempt, leaseExpiresAtMs } = delivery.record;
        taken.push({ job: text(payload), attempt, leaseExpiresAtMs: Number(leaseExpiresAtMs) });
      }
      return taken;
    }),

  /** The first dead letter. */
  deadLetter: (user: User, lane: string, group: string, action: "read" | "redrive") =>
    withClient(user, async (remuda) => {
      const [letter] = await take(remuda.deadLetters({ lane, group }), 1);
      if (action === "redrive") await letter?.redrive();
      return plain(letter?.record);
    }),

  /** Adds text at the end of a document, and waits for one stage of saving. */
  edit: (user: User, name: string, words: string, stage: "whenStored" | "whenDurable" | "whenArchived") =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        await (user.offline ? provider.whenLoaded : provider.whenSynced);
        addText(provider, words);
        await provider[stage]();
      }),
    ),

  text: (user: User, name: string) =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        await (user.offline ? provider.whenLoaded : provider.whenSynced);
        return provider.doc.getText().toString();
      }),
    ),

  /** A document's snapshot file in hexadecimal, or null. */
  snapshot: (user: User, name: string) =>
    withClient(user, async (remuda) => {
      await until(() => remuda.status.connection === "open");
      const file = await httpSnapshotStore(remuda).get((await lanesOf(remuda, name)).document);
      return file && hex(file);
    }),

  /** Opens a document from an application's own store, which holds one snapshot file. */
  textFromFile: (user: User, name: string, file: string) =>
    withClient(user, (remuda) => {
      const put = () => Promise.reject(new Error("This store is read-only."));
      return withDocument(remuda, name, syncedText, { snapshots: { get: async () => unhex(file), put } });
    }),
};
