/** Signs payloads on their way to a client's worker, and checks those that come from it. */

import type { ClientEvent } from "../cbqs/events.js";
import type { HeldDecision, HeldEntry } from "../cbqs/held.js";
import type { StreamMethods } from "../cbqs/methods.js";
import { unpack } from "../cbqs/page.js";
import type { LayerPort } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { AppendRecord, Item, OutboxEntry, RecordFields } from "../cbqs/types.js";
import type { Layer, Link, Supervisor } from "../runtime/supervisor.js";
import type { CertificateSource } from "./directory.js";
import { DocumentChecks, mayApply } from "./documents.js";
import { dateOf, decodeEnvelope } from "./format.js";
import { placeOf, Recall } from "./recall.js";
import { type Identity, Signer } from "./signer.js";
import { type Subject, type Verdict, Verifier } from "./verifier.js";

type Received = Omit<RecordFields, "item"> & { brokerEpoch?: bigint; sequence: bigint };

/** The events of one queue keep their order. A slow check in one queue delays no other. */
const QUEUES: Partial<Record<ClientEvent["type"], string>> = {
  painted: "tail",
  "tail-failed": "tail",
  followed: "documents",
  delivery: "groups",
  undecryptable: "groups",
  "delivery-state": "groups",
  group: "groups",
};

export class AuthorLayer implements Layer {
  readonly verifier: Verifier;
  readonly #link: Link;
  readonly #call: Supervisor<StreamMethods>["send"];
  readonly #signer: Signer;
  readonly #recall: Recall;
  readonly #documents: DocumentChecks;
  readonly #queues = new Map<string, Promise<void>>();

  /** The client signs and checks from now on. */
  constructor(
    private readonly remuda: Remuda,
    source: CertificateSource,
    readonly identity: Identity,
  ) {
    const port: LayerPort = remuda.port;
    this.#link = port.use(this);
    this.#call = this.#link.call as Supervisor<StreamMethods>["send"];
    remuda.session.extend({ authors: this });
    this.#signer = new Signer(remuda, identity);
    this.verifier = new Verifier(remuda, source);
    this.#recall = new Recall(remuda, this.#link, this.verifier);
    this.#documents = new DocumentChecks(remuda, source, this.verifier);
  }

  send(name: string, args: unknown[]): Promise<unknown> {
    const method = (this.#methods as Partial<Record<string, (...args: unknown[]) => Promise<unknown>>>)[name];
    return method ? method(...args) : this.#link.call(name, args);
  }

  deliver(event: ClientEvent): void {
    const { port } = this.remuda;
    const queue = QUEUES[event.type];
    if (!queue) {
      this.#link.deliver(event.type === "void" ? { ...event, appends: event.appends.map(withoutSignature) } : event);
      return;
    }
    const { generation } = port;
    // A new worker sends anew what its predecessor had sent.
    const pass = (checked: ClientEvent): void => void (port.generation === generation && this.#link.deliver(checked));
    const before = this.#queues.get(queue);
    const turn = Promise.all([this.#checked(event), before])
      .then(([checked]) => pass(checked))
      .catch(async (thrown: unknown) => {
        await before;
        if (port.generation === generation && !port.isClosed) this.remuda.report(thrown);
      });
    this.#queues.set(queue, turn);
  }

  readonly #methods: Partial<StreamMethods> = {
    append: (record: AppendRecord, isRetry: boolean) =>
      this.#signer.record(record, (signed) => this.#call("append", [signed, isRetry])),
    send: (record: AppendRecord) => this.#signer.record(record, (signed) => this.#call("send", [signed])),
    outbox: async (...args) => (await this.#call("outbox", args)).map(withoutSignature),
    heldEntries: async () => (await this.#call("heldEntries", [])).map(withDateOnly),
    decideHeld: async (decisions) =>
      this.#call("decideHeld", [await Promise.all(decisions.map((it) => this.#signed(it)))]),
    read: async (key, after, ...limits): Promise<Item[]> => {
      const items = unpack(await this.#call("read", [key, after, ...limits]));
      const records = items.filter((item) => "record" in item);
      if (records.length === 0) return items;
      await this.#recall.through(key, after);
      const verdicts = await this.#check(records);
      for (const [index, record] of records.entries()) Object.assign(record, verdicts[index]);
      return items;
    },
    history: async (...args) => {
      const { expired, batches } = await this.#call("history", args);
      return { expired, batches: await this.#documents.batches(batches) };
    },
    sealSnapshot: async (lane, receipt, content, generation) =>
      this.#call("sealSnapshot", [lane, receipt, await this.#signer.snapshot(lane, receipt, content), generation]),
    openSnapshot: async (lane, file) => this.#documents.snapshot(lane, await this.#call("openSnapshot", [lane, file])),
  };

  async #signed(decision: HeldDecision): Promise<HeldDecision> {
    const { record, action } = decision;
    if (!record) return decision;
    const { payload } = await this.#signer.record(record, async (signed) => signed, action !== "release");
    return { ...decision, record: { ...record, payload } };
  }

  async #checked(event: ClientEvent): Promise<ClientEvent> {
    switch (event.type) {
      case "painted": {
        const [verdict] = await this.#check([event.record], { isFinal: false });
        // Only documents need the signer, so an application's copy of the record does not list it.
        const signer = { value: this.verifier.signerOf(event.record.payload) };
        return { ...event, record: Object.defineProperty({ ...event.record, ...verdict }, "signer", signer) };
      }
      case "delivery":
        // A job cannot be read again later, so its check waits for the certificate.
        return { ...event, ...(await this.#check([event], { isPatient: true }))[0] };
      case "followed":
        return (await this.#documents.batches([event]))[0] ?? event;
      default:
        return event;
    }
  }

  async #check(records: Received[], { isFinal = true, isPatient = false } = {}): Promise<Verdict[]> {
    const carrier = isFinal ? "record" : "provisional";
    const subjects = records.map((record): Subject => ({ ...record, place: placeOf(record), carrier }));
    const verdicts = await this.verifier.check(subjects, { isPatient });
    const { isStrict } = await this.verifier.source.current();
    return records.map(({ record, payload }, index): Verdict => {
      if (record !== "application") return { payload, author: null, authorship: "unsigned" };
      const verdict = verdicts[index] as Verdict;
      // After a restore, the endpoint may lack an honest device's key. No member would send that message again.
      const isAccepted = verdict.authorship === "unknown-key" || mayApply(verdict.authorship, isStrict);
      return isAccepted ? verdict : { ...verdict, isRefused: true };
    });
  }
}

/** The next signature covers the same date. */
function withDateOnly(entry: HeldEntry): HeldEntry {
  const { payload } = entry;
  const signedAtMs = payload && decodeEnvelope(payload)?.hasDate ? dateOf(payload) : undefined;
  return { ...withoutSignature(entry), signedAtMs };
}

function withoutSignature<Entry extends OutboxEntry>(entry: Entry): Entry {
  const envelope = entry.payload && decodeEnvelope(entry.payload);
  return envelope ? { ...entry, payload: envelope.content.slice() } : entry;
}
