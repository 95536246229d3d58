/** The worker's side of verified authors. Rust fetches the certificates through the page, and judges (`remuda::authors`). */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { Failure } from "../../common/failure.js";
import { placeKey } from "../../common/place.js";
import { WorkerError } from "../../common/worker-error.js";
import type { ServiceContext } from "../../runtime/service.js";
import { authorError } from "../author-error.js";
import type { AuthorSubject, AuthorsAnswer, AuthorVerdict, RecordSigner, StoredCertificate } from "../author-types.js";
import type { ClientEvent, PaintedEvent } from "../events.js";
import type { DeliveryEvent } from "../group-types.js";
import type { Batch, BatchRecord, OpenedSnapshot } from "../store/types.js";
import type { RecordFields, Status } from "../types.js";

/** The calls of `crate/wasm/client/src/endpoint.rs`. A promise rejects with a {@link Failure}. */
interface CertificateEndpoint {
  current(): Promise<AuthorsAnswer>;
  /** Null for a client without network access. */
  ask(ids: string[]): Promise<AuthorsAnswer | null>;
  load(ids: string[]): Promise<StoredCertificate[]>;
  store(certificates: (StoredCertificate & { id: string })[]): void;
  connection(): Status["connection"];
  report(thrown: unknown): void;
}

type Carrier = "record" | "provisional" | "document" | "snapshot";
type Received = Omit<RecordFields, "item" | "position"> & { brokerEpoch?: bigint | null; sequence: bigint };

const NO_RECEIPT = new Uint8Array();
/** A snapshot has no message id. */
const NO_MESSAGE_ID = "0".repeat(64);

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

export class AuthorChecks {
  #isOn = false;
  /** The owner's clock minus this device's. */
  #offsetMs = 0;
  readonly #queues = new Map<string, Promise<void>>();

  constructor(
    private readonly client: Client,
    private readonly context: ServiceContext,
    private readonly connection: () => Status["connection"],
  ) {}

  /** Every record is checked from now on. */
  checkAuthors(): void {
    const ask = <T>(method: string, argument?: unknown): Promise<T> =>
      this.context.callPage<T>("certificates", method, argument).catch((thrown: unknown) => {
        throw WorkerError.from(thrown).toFailure() satisfies Failure;
      });
    /** The readers of one turn share a request. Each gets an answer from after its own call. */
    let nextAnswer: Promise<AuthorsAnswer> | undefined;
    const askSoon = async (): Promise<AuthorsAnswer> => {
      await Promise.resolve();
      nextAnswer = undefined;
      const current = await ask<AuthorsAnswer & { offsetMs: number }>("current");
      this.#offsetMs = current.offsetMs;
      return current;
    };
    const endpoint: CertificateEndpoint = {
      current: () => {
        nextAnswer ??= askSoon();
        return nextAnswer;
      },
      ask: (ids) => ask("ask", ids),
      load: (ids) => ask("load", ids),
      store: (certificates) => void ask("store", certificates).catch(endpoint.report),
      connection: this.connection,
      report: (thrown) => this.#report(thrown),
    };
    this.client.checkAuthors(endpoint);
    this.#isOn = true;
  }

  /** Sends an event to the page, with the verdicts of its records. */
  emit(event: ClientEvent, topic?: string): void {
    const queue = this.#isOn && QUEUES[event.type];
    if (!queue) {
      this.context.emit(event, topic);
      return;
    }
    const before = this.#queues.get(queue);
    const turn = Promise.all([this.#checked(event), before])
      .then(([checked]) => this.context.emit(checked, topic))
      .catch(async (thrown: unknown) => {
        await before;
        this.#report(thrown);
      });
    this.#queues.set(queue, turn);
  }

  /** Leaves out the records that no reader may apply. A record that cannot be judged yet loses its payload. */
  async batches<T extends Batch>(batches: T[]): Promise<T[]> {
    if (!this.#isOn) return batches;
    const readable = batches.flatMap(({ records, end }) =>
      records.flatMap(({ lane, messageId, payload }) =>
        payload ? { lane, messageId, payload, place: end.place } : [],
      ),
    );
    const verdicts = (await this.#judge(readable, "document")).values();
    const apply = (record: BatchRecord): BatchRecord[] => {
      // The keys come from the owner, so a record that does not decrypt under one is false.
      if (!record.payload) return record.sealed === "verify/aead" ? this.#refuse(record, record.sealed) : [record];
      const verdict = verdicts.next().value as AuthorVerdict;
      if (verdict.authorship === "unchecked") return [{ ...record, payload: null, problem: "client/author-unchecked" }];
      if (verdict.isRefused) return this.#refuse(record, verdict.authorship);
      return [{ ...record, ...verdict, signer: this.#signerOf(verdict) }];
    };
    return batches.map((batch) => ({ ...batch, records: batch.records.flatMap(apply) }));
  }

  /** Throws `client/author-rejected` for a snapshot whose publisher could not have appended its content. */
  async snapshot(lane: string, opened: OpenedSnapshot): Promise<OpenedSnapshot> {
    if (!this.#isOn) return opened;
    const { place, receipt } = opened.end;
    const subject = { lane, messageId: NO_MESSAGE_ID, payload: opened.content, place };
    const [verdict] = await this.#judge([subject], "snapshot", receipt);
    const { payload, author, authorship, isRefused } = verdict as AuthorVerdict;
    if (authorship === "unchecked") throw authorError("client/author-unchecked");
    if (isRefused) throw authorError("client/author-rejected", `${authorship}, in the snapshot of lane ${lane}`);
    return { ...opened, content: payload, publisher: { author, authorship } };
  }

  async #checked(event: ClientEvent): Promise<ClientEvent> {
    if (event.type === "followed") return (await this.batches([event]))[0] ?? event;
    if (event.type === "delivery")
      return { ...event, ...(await this.#record(event, "record")).fields } as DeliveryEvent;
    if (event.type !== "painted") return event;
    const { fields, signer } = await this.#record(event.record, "provisional");
    return { ...event, record: { ...event.record, ...fields }, signer } satisfies PaintedEvent;
  }

  async #record(
    { record, lane, messageId, payload, brokerEpoch = null, sequence }: Received,
    carrier: Carrier,
  ): Promise<{ fields: Partial<RecordFields>; signer?: RecordSigner | undefined }> {
    if (record !== "application") return { fields: { author: null, authorship: "unsigned" } };
    if (!payload) return { fields: { author: null, authorship: "unchecked" } };
    const subject = { lane, messageId, payload, place: placeKey(brokerEpoch, sequence) };
    const [verdict] = (await this.#judge([subject], carrier)) as [AuthorVerdict];
    const { signer: _, ...fields } = verdict;
    return { fields, signer: this.#signerOf(verdict) };
  }

  /** A job cannot be read again later, so the check of its record waits for the certificate. */
  async #judge(
    subjects: AuthorSubject[],
    carrier: Carrier,
    receipt: Uint8Array = NO_RECEIPT,
  ): Promise<AuthorVerdict[]> {
    return subjects.length > 0 ? this.client.judgeAuthors(subjects, carrier, receipt, carrier === "record") : [];
  }

  #signerOf({ signer }: AuthorVerdict): RecordSigner | undefined {
    return signer ? { id: signer, receivedAtMs: Date.now() + this.#offsetMs } : undefined;
  }

  #refuse({ lane }: BatchRecord, reason: string): [] {
    const code = reason === "unknown-key" ? "client/author-unknown" : "client/author-rejected";
    this.#report(authorError(code, `${reason}, in lane ${lane}`));
    return [];
  }

  #report(thrown: unknown): void {
    if (this.connection() !== "closed") this.context.report(thrown);
  }
}
