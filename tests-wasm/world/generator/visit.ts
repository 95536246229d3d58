/** One load of the application's page: a chat, and on a fast stream a document. It uses the default options. */
import type { Message, Messages, Remuda, Skipped } from "remuda";
import type { RemudaProvider } from "remuda/yjs";
import type { Device, Tab } from "../support/device.js";
import type { Item, Place, Tenant } from "./model.js";
import type { Stage } from "./stage.js";

const RELOAD_MS = 5_000;
/** With this many further documents, a client proves them all by the stream's outline. */
const OTHER_PAGES = 8;

export interface VisitOptions {
  user: string;
  tenant: Tenant;
  /** Whether the chat opens at its start, or at its last two messages. */
  from: "start" | "last";
}

export class Visit {
  readonly user: string;
  readonly tenant: Tenant;
  readonly device: string;
  readonly tab: Tab;
  readonly openedAtMs: number;
  /** Resolves to false if the page cannot connect. */
  readonly ready: Promise<boolean>;
  readonly page: RemudaProvider | undefined;
  /** The chat, in the order shown. */
  readonly messages: Message<string>[] = [];
  readonly skipped: Skipped[] = [];
  /** The codes of `failure` and `connection-error` events, and of rejected calls. */
  readonly failures: string[] = [];
  /** The codes of the failures that came with evidence. */
  readonly withEvidence = new Set<string>();
  /** The keys of the document, in the order of their arrival. */
  readonly edits = new Set<string>();
  readonly ownEdits: Item[] = [];
  client: Remuda | undefined;
  chat: Messages<string> | undefined;
  /** The code that has ended the connection or the chat. */
  error: string | undefined;
  hasConnected = false;
  isAway = false;
  /** The checks have not seen the latest messages or edits. */
  hasNews = false;

  constructor(
    stage: Stage,
    device: Device,
    readonly options: VisitOptions,
    /** Loads the page again, as the application does when its stream has moved or it could not connect. */
    private readonly reload: () => void,
  ) {
    ({ user: this.user, tenant: this.tenant } = options);
    [this.device, this.tab, this.openedAtMs] = [device.link.name, device.open(), stage.world.now];
    const { remuda, yjs, Y } = this.tab.imports;
    const usesToken = stage.features.has("tokens") || !device.cookie;
    // The manual tells an application with cookies to ask its user, who answers truthfully.
    const isForeign = (it: Item): boolean => it.device === this.device && it.user !== this.user && !it.durableAtMs;
    const onDisputed = (): boolean => !stage.model.of(this.tenant).some(isForeign);
    const connection = remuda.connect(`/${this.tenant.name}`, usesToken ? { token: this.user } : { onDisputed });
    if (stage.features.has("fast")) {
      this.page = new yjs.RemudaProvider(connection, "page", new Y.Doc());
      this.page.on("connection-error", (error) => this.#note(error));
      this.page.doc.getMap().observe(({ target, keysChanged }) => {
        for (const key of keysChanged) this.edits[target.has(key) ? "add" : "delete"](key);
        this.hasNews = true;
      });
    }
    for (let at = 0; stage.features.has("wiki") && at < OTHER_PAGES; at++) {
      const other = new yjs.RemudaProvider(connection, `page ${at}`, new Y.Doc());
      other.on("connection-error", (error) => this.#note(error));
    }
    const ended = new Promise<boolean>((resolve) => this.tab.realm.onEnd(() => resolve(false)));
    const started = connection.then((client) => this.#start(client)).catch((thrown) => this.#end(thrown));
    this.ready = Promise.race([started, ended]);
  }

  get isOpen(): boolean {
    return !this.tab.realm.isEnded;
  }

  /** The checkpoint through which the document is complete. */
  get place(): Place | undefined {
    const { durable, remuda } = this.page;
    return durable ? { ...durable, stream: remuda.setup.options.streamId } : undefined;
  }

  toString(): string {
    const { connection, halted } = this.client?.status ?? {};
    const state = [connection, halted?.code, this.error, this.page?.error?.code].filter(Boolean);
    return `${this.user} on ${this.device} in ${this.tenant.name} (${state}; failures: ${[...new Set(this.failures)]})`;
  }

  /** Runs an action of the user. A typed error is shown to the user, and any other fails the history. */
  attempt(action: () => Promise<unknown>): Promise<unknown> {
    const done = action().catch((thrown) => (thrown?.code ? this.failures.push(thrown.code) : Promise.reject(thrown)));
    return Promise.race([done, new Promise<void>((resolve) => this.tab.realm.onEnd(resolve))]);
  }

  #note({ code, evidence }: { code: string; evidence?: Uint8Array }): void {
    this.failures.push(code);
    if (evidence) this.withEvidence.add(code);
  }

  async #start(client: Remuda): Promise<boolean> {
    this.client = client;
    client.addEventListener("failure", ({ detail }) => this.#note(detail.failure));
    const watch = ({ connection, halted }: Remuda["status"]): void => {
      this.hasConnected ||= connection === "open";
      if (halted) this.#end(halted);
    };
    client.addEventListener("status", ({ detail }) => watch(detail));
    watch(client.status);
    const from = this.options.from === "last" ? { last: 2 } : undefined;
    const onSkip = (skipped: Skipped): void => {
      this.skipped.push(skipped);
      this.hasNews = true;
    };
    this.chat = await client.messages("chat", { from, onSkip });
    this.#read().catch((thrown) => this.#end(thrown));
    return true;
  }

  async #read(): Promise<void> {
    for await (const message of this.chat) {
      this.messages.push(message);
      this.hasNews = true;
    }
  }

  #end(thrown: { code?: string }): false {
    if (!thrown?.code) throw thrown;
    this.error = thrown.code;
    this.failures.push(thrown.code);
    if (thrown.code === "client/stream-changed") this.tab.realm.scope.setTimeout(this.reload, 100);
    else if (!this.chat && !/access-denied|signed-out/.test(thrown.code))
      this.tab.realm.scope.setTimeout(this.reload, RELOAD_MS);
    return false;
  }
}
