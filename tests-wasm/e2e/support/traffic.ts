/** What a browser does in a kill test, all by itself, in a page or in a worker: it appends, reads and consumes, and tells the world what it has. */
import type * as Package from "remuda";

export interface Traffic {
  /** Which life of the browser this is. Its records are `life.0`, `life.1`, … */
  life: number;
  /** How many records it appends. */
  appends: number;
  /** Where to tell. */
  world: string;
  group: string;
}

export type Told =
  /** The outbox has it. */
  | { what: "queued"; text: string }
  | { what: "durable"; text: string; sequence: number }
  /** Items from the first on, in order: the sequence and the text of a record, or only a kind. */
  | { what: "items"; first: number; items: (readonly [number, string | null])[] }
  /** A record of the group was handed out. */
  | { what: "leased"; sequence: number; text: string | null }
  | { what: "acknowledged"; sequence: number }
  /** Chromium found a database damaged and deleted it. */
  | { what: "wiped"; message: string }
  | { what: "failed"; code: string };

/** What the world knows of the provider, and gives to every life. */
export interface Home {
  node: string;
  context: string;
  streamId: string;
  endpoints: string[];
  lane: string;
  grant: string;
  keyGrant: string;
  rotationSeed: string;
}

/** Sent to the browser as text: it can name nothing outside of itself. */
export async function live({ life, appends, world, group }: Traffic): Promise<void> {
  const post = (path: string, body: unknown) => fetch(`${world}${path}`, { method: "POST", body: JSON.stringify(body) });
  const tell = (told: Told) => post(`/told/${life}`, told);
  const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
  const hex = (bytes: Uint8Array) => [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const bytes = (text: string) => Uint8Array.from(text.match(/../g)!, (byte) => parseInt(byte, 16));
  const read = (payload: Uint8Array | null) => payload && new TextDecoder().decode(payload);
  const code = (thrown: unknown) => (thrown as { code?: string }).code ?? String(thrown);
  const open = indexedDB.open.bind(indexedDB);
  indexedDB.open = (name, version) => {
    const request = open(name, version);
    request.addEventListener("upgradeneeded", (event) => {
      const { dataLoss, dataLossMessage } = event as { dataLoss?: string; dataLossMessage?: string };
      if (dataLoss === "total") void tell({ what: "wiped", message: `${name}: ${dataLossMessage}` });
    });
    return request;
  };
  try {
    const { connect, holderKey, memberKey } = (await import(`${world}/pkg/dist/index.js`)) as typeof Package;
    const [holder, member] = [await holderKey(), await memberKey()];
    const home = (await (await post("/home", [hex(holder.publicKey), hex(member.publicKey)])).json()) as Home;
    const remuda = await connect({
      node: home.node,
      context: home.context,
      streamId: home.streamId,
      grant: bytes(home.grant),
      signer: holder.privateKey,
      keyStream: { memberKey: member, grant: bytes(home.keyGrant) },
      endpoint: home.endpoints,
      allowLoopback: true,
    });
    const { lane } = home;
    if (life === 0) {
      const rotationKey = await crypto.subtle.importKey("pkcs8", bytes(`302e020100300506032b657004220420${home.rotationSeed}`), "Ed25519", false, ["sign"]);
      const opened = new Promise((resolve) => remuda.addEventListener("key", resolve));
      const batch = { generation: 0n, recipients: [member.publicKey], dataKey: crypto.getRandomValues(new Uint8Array(32)), rotationKey };
      // Until the key stream was read to its end nobody may add to it.
      while (await remuda.publishKeyBatch(batch).then(() => false, (thrown) => code(thrown) === "encryption/membership-unknown")) await sleep(20);
      await opened;
      const limits = { visibilityTimeoutMs: 1_000n, maxVisibilityMs: 600_000n, maxInFlight: 16, maxAttempts: 100 };
      const terms = { recordDeadlineMs: 3_600_000n, deadLetterTtlMs: 3_600_000n, retentionPinUntilMs: 0n };
      while (remuda.status.connection !== "open") await sleep(20);
      await remuda.createGroup({ lane, group, start: 0n, mode: "concurrent", ...limits, ...terms });
    }

    const receive = async () => {
      // Whatever the database had before comes first: the world compares it with what it was told in earlier lives.
      const waiting: (readonly [number, string | null])[] = [];
      let first = 1;
      let isTelling = false;
      const flush = async () => {
        if (isTelling) return;
        isTelling = true;
        while (waiting.length > 0) {
          const items = waiting.splice(0);
          await tell({ what: "items", first, items });
          first += items.length;
        }
        isTelling = false;
      };
      for await (const item of remuda.subscribe({ lanes: "all", verification: "receipts" })) {
        const isOurs = item.kind === "standard-record" && item.record === "application";
        waiting.push(isOurs ? [Number(item.sequence), read(item.payload)] : [-1, item.kind]);
        void flush();
      }
    };
    const consume = async () => {
      for await (const delivery of remuda.group({ lane, group })) {
        const { sequence, payload } = delivery.record;
        await tell({ what: "leased", sequence: Number(sequence), text: read(payload) });
        await delivery.ack().then(
          () => tell({ what: "acknowledged", sequence: Number(sequence) }),
          // The lease was over, or nobody knows: it comes again.
          () => undefined,
        );
      }
    };
    const append = async () => {
      for (let number = 0; number < appends; number++) {
        const text = `${life}.${number}`;
        const ticket = await remuda.append({ lane, payload: new TextEncoder().encode(text) });
        await tell({ what: "queued", text });
        ticket.durable.then(({ sequence }) => tell({ what: "durable", text, sequence: Number(sequence) }), (thrown) => tell({ what: "failed", code: code(thrown) }));
        await sleep(20);
      }
    };
    await Promise.all([receive(), consume(), append()]);
  } catch (thrown) {
    await tell({ what: "failed", code: code(thrown) });
  }
}
