/** Signs payloads on their way to a client's worker. The worker checks those that it receives. */

import type { CertificateSource } from "../cbqs/author-types.js";
import type { ClientEvent } from "../cbqs/events.js";
import type { LayerPort, Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { AppendRecord, OutboxEntry } from "../cbqs/types.js";
import type { StreamMethods } from "../cbqs/worker/methods.js";
import type { Layer, Link, Supervisor } from "../runtime/supervisor.js";
import { decodeEnvelope } from "./format.js";
import { type Identity, Signer } from "./signer.js";
import { withVouchedClaims } from "./snapshot-claims.js";

export class SigningLayer implements Layer {
  readonly #link: Link;
  readonly #call: Supervisor<StreamMethods>["send"];
  readonly #signer: Signer;

  /** The client signs and checks from now on. */
  constructor(
    remuda: Remuda,
    readonly source: CertificateSource,
    readonly identity: Identity,
  ) {
    const port: LayerPort & Port<"checkAuthors"> = remuda.port;
    this.#link = port.use(this);
    this.#call = this.#link.call as Supervisor<StreamMethods>["send"];
    this.#signer = new Signer(remuda, identity);
    remuda.session.setAuthors(this);
    port.call("checkAuthors", []).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
  }

  send(name: string, args: unknown[]): Promise<unknown> {
    const method = (this.#methods as Partial<Record<string, (...args: unknown[]) => Promise<unknown>>>)[name];
    return method ? method(...args) : this.#link.call(name, args);
  }

  deliver(event: ClientEvent): void {
    this.#link.deliver(event.type === "void" ? { ...event, appends: event.appends.map(withoutSignature) } : event);
  }

  readonly #methods: Partial<StreamMethods> = {
    append: (record: AppendRecord, isRetry: boolean) =>
      this.#signer.record(record, (signed) => this.#call("append", [signed, isRetry])),
    send: (record: AppendRecord) => this.#signer.record(record, (signed) => this.#call("send", [signed])),
    outbox: async (...args) => (await this.#call("outbox", args)).map(withoutSignature),
    heldEntries: async () => (await this.#call("heldEntries", [])).map(withoutSignature),
    decideHeld: async (settlement) => {
      const author = { key: this.identity.key, certificateId: await this.identity.certificateId() };
      return this.#call("decideHeld", [{ ...settlement, author }]);
    },
    sealSnapshot: async (lane, receipt, content, generation) =>
      this.#call("sealSnapshot", [lane, receipt, await this.#signer.snapshot(lane, receipt, content), generation]),
    openSnapshot: async (lane, file) => withVouchedClaims(await this.#call("openSnapshot", [lane, file])),
  };
}

function withoutSignature<Entry extends OutboxEntry>(entry: Entry): Entry {
  const envelope = entry.payload && decodeEnvelope(entry.payload);
  return envelope ? { ...entry, payload: envelope.content.slice() } : entry;
}
