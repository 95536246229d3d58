/** One load of the application's page: a chat, and on a fast stream a document. Most pages pass no option. */
import type { AccessOptions, Message, Messages, Remuda, Skipped } from "remuda";
import type { FileQueue, FileReference } from "remuda/files";
import type { Presence } from "remuda/presence";
import type { RemudaProvider } from "remuda/yjs";
import type { UndoManager } from "yjs";
import type { Device, Tab } from "../support/device.js";
import { holdClient } from "../support/module-download.js";
import { checkLackOfEvidence } from "./checks/accusations.js";
import { checkError, UNREACHABLE } from "./checks/calls.js";
import { confirmDurable } from "./checks/log.js";
import { addFailingListeners, isListenerFailure } from "./listeners.js";
import { type Item, type Place, TEXTS, type Tenant } from "./model.js";
import type { Stage } from "./stage.js";

const RELOAD_MS = 5_000;
/** Another tab has replaced a silent leader by then. */
const TAKEOVER_MS = 15_000;
/** A slow proof is reported this long after its start. */
const PROOF_PATIENCE_MS = 30_000;
/** A newcomer downloads the client for this long, so its first reader hears each lie before the client does. */
export const DOWNLOAD_MS = 300;
/** With this many further documents, a client proves them all by the stream's outline. */
export const OTHER_PAGES = 8;

export interface VisitOptions {
  user: string;
  tenant: Tenant;
  /** Whether the chat opens at its start, or at its last two messages. */
  from: "start" | "last";
}

type Failure = { code: string; message?: string; evidence?: Uint8Array };

export class Visit {
  /** The person at the device, and later the user whom the endpoint has named first. */
  user: string;
  readonly tenant: Tenant;
  readonly device: string;
  readonly tab: Tab;
  readonly openedAtMs: number;
  /** When the device first opened any page. */
  readonly firstSeenAtMs: number;
  /** Resolves to false if the page cannot connect. */
  readonly ready: Promise<boolean>;
  readonly page: RemudaProvider | undefined;
  readonly undoManager: UndoManager | undefined;
  /** The page's edits of the text that it can undo, oldest first. */
  readonly undoable: Item[] = [];
  /** The chat, in the order shown. */
  readonly messages: Message<string>[] = [];
  /** The files that the page has uploaded or read through the device's cache. */
  readonly cachedFiles = new Set<Item>();
  readonly skipped: Skipped[] = [];
  /** The codes of `failure` and `connection-error` events, and of rejected calls. */
  readonly failures: string[] = [];
  /** The codes of the failures that came with evidence. */
  readonly withEvidence = new Set<string>();
  /** The codes that the user's own acts ask for. */
  readonly expectedErrors: RegExp[] = [];
  /** The calls that have not ended. */
  readonly calls = new Set<{ name: string }>();
  /** The keys of the document's map, and the words of its text. */
  edits = new Set<string>();
  /** The whole document, for a comparison. */
  content = "";
  client: Remuda | undefined;
  chat: Messages<string> | undefined;
  queue: FileQueue | undefined;
  room: Presence<string> | undefined;
  /** The code that has ended the connection or the chat. */
  error: string | undefined;
  /** Runs when the page is told that a write survives a reload. */
  onStored: (() => unknown) | undefined;
  hasConnected = false;
  /** The endpoint has named this page's user. */
  isConfirmed = false;
  /** `loadEarlier` has said that the chat has no earlier message. */
  hasReachedStart = false;
  /** Its user has misused the page, and gets whatever errors follow. */
  isDishonest = false;
  /** Its user has made the page's own copy of the document differ. */
  isSpoiled = false;
  isAway = false;
  isClosing = false;
  /** The application has removed its chat and editor, so the user cannot act on them. */
  isUnmounted = false;
  /** The checks have not seen the latest messages or edits. */
  hasNews = false;
  /** Resolves when the tab has ended, or has frozen for good. */
  readonly gone: Promise<void>;
  /** The device's last user when the page opened, unless a token names another. */
  readonly #storedUser: string | undefined;
  #leave: () => void;
  #isDisconnected = false;

  constructor(
    private readonly stage: Stage,
    device: Device,
    readonly options: VisitOptions,
    /** Loads the page again, as the application does when its stream has moved or it could not connect. */
    private readonly reload: () => void,
  ) {
    ({ user: this.user, tenant: this.tenant } = options);
    [this.device, this.tab, this.openedAtMs] = [device.link.name, device.open(), stage.world.now];
    this.firstSeenAtMs = stage.firstUses.get(device);
    const hasFixedToken = stage.features.has("tokens") && !stage.features.has("rotating");
    this.#storedUser = hasFixedToken ? undefined : stage.lastUsers.get(this.device);
    const { remuda, yjs, Y } = this.tab.imports;
    this.tab.realm.scope.addEventListener("pagehide", ({ persisted }: PageTransitionEvent) => {
      this.isClosing = !persisted;
      stage.model.note("tab-change", this.device);
    });
    this.#watchEndpoint(device);
    const isNewcomer = /^(n-|w)/.test(this.device) && this.openedAtMs === this.firstSeenAtMs;
    if (isNewcomer) void holdClient(this.tab, stage.world.timer(DOWNLOAD_MS));
    const connection = remuda.connect(`/${this.tenant.name}`, this.#accessOptions(device));
    if (stage.features.has("fast")) {
      const doc = new Y.Doc();
      addFailingListeners(stage, this, doc);
      this.page = new yjs.RemudaProvider(connection, "page", doc, stage.options.draw("RemudaProvider"));
      this.undoManager = new Y.UndoManager(doc.getText("text"), { captureTimeout: 0 });
      this.page.on("connection-error", (error) => isListenerFailure(error) || this.#note("document", error));
      doc.on("update", () => {
        if (isNewcomer && !this.page.remuda) stage.coverage.countFirstText(stage.model.had("lie", this.device));
        this.content = [...[...doc.getMap().keys()].sort(), doc.getText("text")].join(" ");
        this.edits = new Set(this.content.match(TEXTS));
        this.hasNews = true;
      });
    }
    for (let at = 0; stage.features.has("wiki") && at < OTHER_PAGES; at++) {
      const other = new yjs.RemudaProvider(connection, `page ${at}`, new Y.Doc());
      other.on("connection-error", (error) => this.#note("document", error));
    }
    this.gone = new Promise((resolve) => (this.#leave = resolve));
    this.tab.realm.onEnd(this.#leave);
    const started = connection.then((client) => this.#start(client)).catch((thrown) => this.#end(thrown));
    this.ready = Promise.race([started, this.gone.then(() => false)]);
  }

  get isOpen(): boolean {
    return !this.tab.realm.isEnded && !this.#isDisconnected;
  }

  /** The user whose data the page shows. A page that starts offline cannot know who has signed in since. */
  get shownUser(): string {
    return this.isConfirmed ? this.user : (this.#storedUser ?? this.user);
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

  /** Runs an action of the user. It must end, and the history must explain its error. An error without a code fails the history. */
  attempt(name: string, action: () => Promise<unknown>): Promise<unknown> {
    const [call, startMs] = [{ name }, this.stage.world.now];
    this.calls.add(call);
    const done = action()
      .catch((thrown) => (thrown?.code ? this.#note(name, thrown, startMs) : Promise.reject(thrown)))
      .finally(() => this.calls.delete(call));
    return Promise.race([done, this.gone]);
  }

  async disconnect(): Promise<void> {
    this.isClosing = this.isUnmounted = true;
    this.error ??= "client/closed";
    this.page?.destroy();
    // A browser keeps its unsent work, whatever the options say.
    await this.client.close(this.stage.options.draw("close"));
    this.stage.model.note("tab-change", this.device);
    this.#isDisconnected = true;
  }

  /** The tab never runs again. Unless the browser tells it so, the other tabs must wait for the end of its lease. */
  async freeze(isTold: boolean): Promise<void> {
    this.#isDisconnected = true;
    this.stage.model.note("tab-change", this.device);
    if (!isTold) {
      this.#startLease();
      // The lease can also start later: when a frozen follower gets its turn, or when a frozen leader gets its first follower.
      // Other locks have a suffix.
      this.tab.device.locks.onPausedHolder = (name) => name.endsWith("]") && this.#startLease();
    }
    await this.tab.freeze(isTold);
    this.#leave();
  }

  #startLease(): void {
    const { model, world } = this.stage;
    this.stage.stalledUntilMs = Math.max(this.stage.stalledUntilMs, world.now + TAKEOVER_MS);
    void model.during("outage", this.device, model.during("tab-change", this.device, world.timer(TAKEOVER_MS)));
  }

  #accessOptions(device: Device): AccessOptions | undefined {
    const [{ features, model, world }, { user }] = [this.stage, this];
    if (!device.cookie || (features.has("tokens") && !features.has("rotating"))) return { token: user };
    // The token comes from the application's server, and differs each time.
    const token = async (): Promise<string> => {
      if (!device.link.reaches(device.origin)) throw new TypeError("Failed to fetch");
      return `${user}.${world.now}`;
    };
    // The user answers truthfully.
    const isForeign = (it: Item): boolean => it.device === this.device && it.user !== this.user && !it.durableAtMs;
    const onDisputed = (): boolean => {
      const items = model.of(this.tenant);
      for (const it of items) it.isDisputed ||= it.isHeld && it.device === this.device && !it.durableAtMs;
      return !items.some(isForeign);
    };
    this.tab.realm.scope.confirm = (question: string): boolean => question.startsWith("Delete") || onDisputed();
    if (features.has("tokens")) return { token };
    return features.has("asks") ? { onDisputed } : undefined;
  }

  /** Learns whom the endpoint takes the page for. A session cookie may change with each answer. */
  #watchEndpoint(device: Device): void {
    const [{ scope }, { stage }] = [this.tab.realm, this];
    const { fetch } = scope;
    scope.fetch = async (input: RequestInfo | URL, init?: RequestInit): Promise<Response> => {
      const user = stage.features.has("tokens") || !device.cookie ? this.user : stage.users[this.device];
      const response = await fetch(input, init);
      if (!response.url.endsWith(`/${this.tenant.name}`) || !(response.ok || response.status === 403)) return response;
      // The answer to a check, or to a request for certificates, confirms nobody.
      const confirms = !/authorIds|isCheck/.test(String(init?.body));
      if (confirms && !this.isConfirmed) [this.user, this.isConfirmed] = [user, true];
      if (confirms && response.ok) stage.lastUsers.set(this.device, user);
      stage.setCookie(this.device);
      return response;
    };
  }

  #note(source: string, { code, evidence, message }: Failure, startMs = this.stage.world.now): void {
    if (process.env.REMUDA_TRACE)
      process.stderr.write(`${this.stage.world.now} == ${this.device}, ${source}: ${message ?? code}\n`);
    this.failures.push(code);
    if (evidence) this.withEvidence.add(code);
    else if (source === "event") checkLackOfEvidence(this.stage, this, code);
    const isSlowProof = code === "client/no-progress" && message?.includes("proof");
    checkError(this.stage, this, source, code, isSlowProof ? startMs - PROOF_PATIENCE_MS : startMs);
  }

  async #start(client: Remuda): Promise<boolean> {
    this.client = client;
    client.addEventListener("failure", ({ detail }) => this.#note("event", detail.failure));
    const watch = ({ connection, halted }: Remuda["status"]): void => {
      this.hasConnected ||= connection === "open";
      if (!halted) return;
      // A tab that halts gives up the connection, as one that closes does.
      if (halted.code !== this.error) this.stage.model.note("tab-change", this.device);
      this.#end(halted);
    };
    client.addEventListener("status", ({ detail }) => watch(detail));
    watch(client.status);
    const from = this.options.from === "last" ? { last: 2 } : undefined;
    const onSkip = (skipped: Skipped): void => {
      this.skipped.push(skipped);
      this.hasNews = true;
    };
    const onUploaded = ({ hash }: FileReference): void => {
      for (const [item, { reference }] of this.stage.files)
        if (reference.hash === hash) confirmDurable(this.stage, this.device, item);
    };
    if (this.stage.features.has("queues")) this.queue = await this.tab.imports.files.fileQueue(client, { onUploaded });
    this.chat = await client.messages("chat", {
      from,
      onSkip,
      ...(this.stage.features.has("claims") && { prove: false }),
    });
    this.#read().catch((thrown) => this.#end(thrown));
    return true;
  }

  async #read(): Promise<void> {
    for await (const message of this.chat) {
      this.messages.push(message);
      this.hasNews = true;
    }
  }

  /** When its stream has moved, the application reloads at once, or asks its user, who may type on. */
  #movedReloadMs(): number {
    return this.stage.features.has("patient") ? this.tab.realm.random.pick([100, 2_000, 12_000]) : 100;
  }

  /** Whether only an expired sign-in explains a refusal. */
  #hasOnlyExpired(): boolean {
    const { model } = this.stage;
    const mayBeRemoved = model.had("removal", this.tenant.member(this.user)) || model.had("sign-in", this.device);
    return !mayBeRemoved && model.had("expired-sign-in", this.device, this.openedAtMs);
  }

  #end(thrown: { code?: string }): false {
    if (!thrown?.code) throw thrown;
    if (thrown.code === this.error) return false;
    this.error = thrown.code;
    this.#note("halt", { code: thrown.code }, this.client ? undefined : this.openedAtMs);
    // A refusal is no reason to end a chat. The page is loaded again, so that the history can go on.
    const isExpired = thrown.code === "client/access-denied" && this.#hasOnlyExpired();
    const isPassing = Boolean(this.chat) && (UNREACHABLE.test(thrown.code) || isExpired);
    if (isPassing && !this.isDishonest && !this.stage.model.had("lie", this.device))
      this.stage.model.report(`convergence/needs-reload:${thrown.code}`, `${this}`);
    if (thrown.code === "client/stream-changed") this.tab.realm.scope.setTimeout(this.reload, this.#movedReloadMs());
    else if (isPassing || isExpired || (!this.chat && !/access-denied|signed-out|stream-deleted/.test(thrown.code)))
      this.tab.realm.scope.setTimeout(this.reload, RELOAD_MS);
    return false;
  }
}
