/** One member with any number of documents. It stores its grants, so that it also opens offline. */
import { connect, holderKey, memberKey, type Remuda, signOut } from "remuda";
import { lanesOf, type ProviderOptions, RemudaProvider, type Room } from "remuda/yjs";
import * as Y from "yjs";

const parameters = new URLSearchParams(location.search);
const node = parameters.get("node") ?? location.origin;
const access = parameters.get("access");
const allowed = {
  verbs: ["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"],
  ...JSON.parse(parameters.get("grant") ?? "{}"),
};

const hex = (bytes: Uint8Array): string => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
const unhex = (text: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));

async function ask(path: string, body?: object, isFresh = false): Promise<Record<string, string>> {
  const key = path + JSON.stringify(body);
  if (isFresh || !localStorage[key]) {
    const post = body && {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    localStorage[key] = JSON.stringify(await (await fetch(node + path, post)).json());
  }
  return JSON.parse(localStorage[key]);
}

async function start(): Promise<Remuda> {
  const [holder, { context, streamId, keyStreamId }] = await Promise.all([holderKey(), ask("/demo/info")]);
  const member = keyStreamId ? await memberKey() : null;
  const granted = async (request: object) => {
    const get = async (isFresh = true): Promise<Uint8Array> =>
      unhex((await ask("/demo/grant", { holderKey: hex(holder.publicKey), ...request }, isFresh)).grant);
    return { grant: await get(false), renewGrant: get };
  };
  const remuda = await connect({
    ...{ node, context, streamId, signer: holder.privateKey, allowLoopback: true },
    endpoint: `${node.replace("http", parameters.get("scheme") ?? "ws")}/cbqs`,
    ...(await granted({ ...allowed, ...(member && { hpkeKey: hex(member.publicKey) }) })),
    ...(member && {
      keyStream: { memberKey: member, ...(await granted({ stream: keyStreamId, verbs: ["APPEND", "REPLAY"] })) },
    }),
  });
  // An uncaught error fails the test.
  remuda.addEventListener("failure", ({ detail: { failure } }) => {
    if (/^(verify|evidence)\//.test(failure.code)) throw new Error(`an honest provider is accused: ${failure.code}`);
  });
  return remuda;
}

let connection: Promise<Remuda> | undefined;

export const team = {
  ...{ Y, RemudaProvider, lanesOf, connect, signOut },
  /** The codes of all `connection-error` events. */
  errors: [] as string[],
  /** The document that was opened last. */
  provider: undefined as unknown as RemudaProvider,
  text: undefined as unknown as Y.Text,
  connection: (): Promise<Remuda> => (connection ??= access ? connect(access) : start()),
  open(room: Room = "page", options: ProviderOptions = {}): RemudaProvider {
    team.provider = new RemudaProvider(team.connection(), room, new Y.Doc(), options);
    team.provider.on("connection-error", ({ code }) => team.errors.push(code));
    team.text = team.provider.doc.getText();
    return team.provider;
  },
  async until(holds: () => unknown): Promise<void> {
    while (!(await holds())) await new Promise((resolve) => setTimeout(resolve, 2));
  },
  /** All values in this origin's IndexedDB, as one character for each byte. */
  async stored(): Promise<string> {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const dump = (value: unknown): string => {
      if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return new TextDecoder("latin1").decode(value);
      return value && typeof value === "object" ? Object.values(value).map(dump).join("") : String(value);
    };
    let all = "";
    for (const { name = "" } of await indexedDB.databases()) {
      const database = await result(indexedDB.open(name));
      for (const store of database.objectStoreNames)
        all += dump(await result(database.transaction(store).objectStore(store).getAll()));
      database.close();
    }
    return all;
  },
};
Object.assign(globalThis, { team });
