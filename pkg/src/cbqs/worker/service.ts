/**
 * A stream in its worker. This folder runs only there, around the WebAssembly client.
 *
 * 1. `streamService` opens the client and its database with the page's options. Each tab starts as a follower.
 * 2. The elected tab calls `lead`. It takes the database's fence, runs the network and broadcasts its events.
 * 3. Followers read the same database, and write to the same outbox. They tell the leader which subscriptions they want.
 * 4. `methods.ts` says in which tab each call of the page runs, and whether a restart may repeat it.
 * 5. When the leader ends, a follower takes over from the stored positions and the outbox.
 */

import type { Client } from "../../../generated/client/remuda_client.js";
import { hasCode } from "../../common/failure.js";
import { WorkerError } from "../../common/worker-error.js";
import { FORGETFUL, vaultName } from "../../keys/member-vault.js";
import { isDurable } from "../../keys/user-store.js";
import { COUNTS } from "../../runtime/batching.js";
import type { MethodTable, OpenService, Service, ServiceContext } from "../../runtime/service.js";
import { awaitCallback, EVICTED, pageReader, pageSigner, tryPage, watchesCallbacks } from "../../runtime/service.js";
import type { Alternative } from "../../runtime/takeover.js";
import type { ClientEvent, CommittedEvent, TabMessage } from "../events.js";
import type { WorkerOptions } from "../options.js";
import { UNKNOWN } from "../options.js";
import type { StoreAccess } from "../store/http.js";
import { pacedRenewal } from "../store/paced-renewal.js";
import type { AppendRecord, BatchEvent, Status } from "../types.js";
import { AuthorChecks } from "./authors.js";
import { CommitEvents } from "./commit-events.js";
import type { Environment } from "./environment.js";
import { HeldEntries } from "./held-entries.js";
import { KeyWait } from "./key-wait.js";
import { Lists } from "./lists.js";
import { streamMethods } from "./methods.js";
import { Names } from "./names.js";
import { OutboxWatch } from "./outbox-watch.js";
import { OwnAppends } from "./own-appends.js";
import { askOwner } from "./owner-answer.js";
import { removalService } from "./removal.js";
import { SharedKeys } from "./shared-keys.js";
import { hasSameStates, SharedStatus } from "./shared-status.js";
import { SharedSubscriptions } from "./shared-subscriptions.js";
import { Sources } from "./source.js";

/** How often a leader retries its fence while the database is full. */
const FULL_RETRY_MS = 2_000;

export function streamService(environment: Environment): OpenService {
  return async (options: WorkerOptions, context) => {
    if ("isRemoval" in options) return removalService(await environment.load(context));
    const { key, keyStream } = options;
    let vault = FORGETFUL;
    let service: StreamService | undefined;
    const sign: StoreAccess["sign"] = key ? (digest) => environment.sign(key, digest) : pageSigner(context, options);
    const renewal = (name: string, answer: Promise<Uint8Array>): Promise<Uint8Array> =>
      watchesCallbacks(options) ? awaitCallback(context, name, answer) : answer;
    const renewGrant = async (): Promise<Uint8Array> => {
      const grant = await renewal("renewGrant", askOwner(client, context));
      if (keyStream) service?.keyWait.expectKey();
      service?.announceGrant(grant);
      return grant;
    };
    const client: Client = await (await environment.load(context)).open({
      ...options,
      sign,
      renewGrant: options.renewsGrant ? renewGrant : null,
      readChain: options.readsChain ? pageReader(context, "readChain") : null,
      members: keyStream && {
        publicKey: keyStream.memberKey.publicKey,
        grant: keyStream.grant,
        onlyPublishes: keyStream.onlyPublishes,
        renewGrant: keyStream.renewsGrant ? () => renewal("renewKeyGrant", context.callPage("renewKeyGrant")) : null,
        agree: (publicKey: Uint8Array) => environment.agree(keyStream.memberKey, publicKey),
        load: () => vault.load(),
        keep: async (secret: Uint8Array) => {
          if (await vault.keep(secret)) context.broadcast({ type: "keys-stored" } satisfies TabMessage);
        },
      },
      onEvent: (event: ClientEvent) => service?.handleEvent(event),
    });
    service = new StreamService(client, context, options, environment, sign);
    if (keyStream) {
      vault = await environment.vault(vaultName(options, client.isAdopted), context);
      await client.restoreKeys();
    }
    return service;
  };
}

export class StreamService implements Service {
  readonly key: string;
  readonly methods: MethodTable;
  readonly subscriptions: SharedSubscriptions;
  readonly authors: AuthorChecks;
  readonly names: Names;
  readonly appends: OwnAppends;
  readonly held: HeldEntries;
  readonly dataKeys: SharedKeys;
  readonly keyWait: KeyWait;
  readonly sources: Sources;
  readonly lists: Lists;
  readonly storeAccess: Omit<StoreAccess, "grant">;
  readonly #environment: Environment;
  /** Whether the signer is a key, and not a function of the page. */
  readonly #hasKey: boolean;
  readonly #isUnconfirmed: boolean | undefined;
  readonly #certificate: WorkerOptions["certificate"];
  /** The tabs that have sent presence messages through this one. */
  readonly #present = new Set<string>();
  #status: Status;
  readonly #sharedStatus: SharedStatus;
  #isRepeatingStatus = false;
  readonly #commit = new CommitEvents((committed, batches) => this.#shareCommit(committed, batches));
  #wantsBatches: boolean | undefined;
  /** The latest grant, once it has replaced the one that this worker opened with. */
  #grant: Uint8Array | undefined;
  #isSuspended = false;
  #hasMissedAccess: boolean | undefined;
  #isClosed = false;

  constructor(
    readonly client: Client,
    readonly context: ServiceContext,
    options: WorkerOptions,
    environment: Environment,
    sign: StoreAccess["sign"],
  ) {
    this.key = `${options.context}:${options.streamId}`;
    this.#environment = environment;
    this.#hasKey = Boolean(options.key);
    this.#hasMissedAccess = options.isRestart;
    if (options.isSuspended) this.#suspend();
    if (options.wantsBatches) this.wantBatches();
    this.#sharedStatus = new SharedStatus(context);
    this.#status = { ...UNKNOWN, storage: isDurable(options) ? "ready" : "memory" };
    this.authors = new AuthorChecks(client, context, () => (this.#isClosed ? "closed" : this.#status.connection));
    if (options.hasAuthors) this.authors.checkAuthors();
    this.subscriptions = new SharedSubscriptions(client, context, (event) => this.authors.emit(event));
    this.names = new Names(client, context, options);
    // A new key comes from the key stream, or with a renewed grant.
    const expectsKeys = Boolean(options.keyStream || (options.renewsGrant && options.dataKeys?.length));
    this.keyWait = new KeyWait(Boolean(options.keyStream || options.renewsGrant), () => this.dataKeys.received);
    this.sources = new Sources(client, context, this.names, this.subscriptions, this.keyWait);
    this.lists = new Lists(this.sources, new OutboxWatch(client, context));
    // Only a client of an access endpoint has `keyName`.
    const settlesHolds = options.keyName !== undefined;
    this.appends = new OwnAppends(client, context, expectsKeys ? this.keyWait : null, settlesHolds, this.lists.outbox);
    this.held = new HeldEntries(client, context, this.appends, this.names, environment);
    this.#isUnconfirmed = options.isUnconfirmed;
    this.#certificate = options.certificate;
    this.dataKeys = new SharedKeys(client, environment, context, options);
    const renew = async (): Promise<void> => this.useGrant(await askOwner(client, context));
    this.storeAccess = {
      nodes: options.nodes,
      streamId: options.streamId,
      sign,
      nowMs: () => Date.now() + this.#status.clockOffsetMs,
      relearnClock: () => client.readChain(),
      renew: options.renewsGrant ? pacedRenewal(renew) : undefined,
      isConnected: () => this.#status.connection === "open",
    };
    this.methods = streamMethods(this);
  }

  async lead(): Promise<void> {
    this.#setStatus({ ...UNKNOWN, storage: this.#status.storage });
    this.subscriptions.announce();
    await this.names.restore();
    while (this.context.isLeader) {
      const fence = await this.#claim().catch((thrown: unknown) => this.#awaitSpace(thrown));
      if (fence === undefined) continue;
      // The previous leader may have stored results that it could no longer announce.
      this.poll(true).catch((thrown: unknown) => this.context.report(thrown));
      return this.client.run(fence);
    }
  }

  async poll(hasMissed: boolean): Promise<void> {
    if (hasMissed) await this.subscriptions.poll();
    await this.appends.poll(hasMissed);
  }

  async receive(message: TabMessage, from: string): Promise<void> {
    const { isLeader } = this.context;
    // Another tab does not say whether it listens.
    this.client.emitBatches();
    switch (message.type) {
      case "data-key":
        await this.dataKeys.receive(message.generation, message.wrapped);
        return this.gainedKey();
      case "subscribe":
        if (isLeader) this.subscriptions.open(message.spec, from, message.wanted);
        return;
      case "demand":
        if (isLeader) this.subscriptions.demand.set(message.key, from, message.wanted);
        return;
      case "unsubscribe":
        return this.subscriptions.close(message.key, from);
      case "announce":
        if (isLeader) this.announce(message.text, from);
        return;
      case "enqueued":
        if (isLeader) this.client.enqueued();
        return;
      case "decided":
        return this.appends.decided(message.events);
      case "queued":
        this.lists.outbox.look("new");
        return this.context.emit({ ...message, type: "append", state: "queued", record: null, failure: null });
      case "pruned":
        return this.client.pruned();
      case "lane-named":
        return void this.names.lane(message.lane);
      case "keys-stored":
        await this.client.restoreKeys();
        return this.gainedKey();
      case "grant":
        // A session under the grant would meet records of the keys that were sent before it.
        await this.dataKeys.received;
        return this.#takeGrant(message.grant);
      case "grant-suspended":
        return this.suspendGrant(false);
      case "access-wanted":
        return isLeader ? this.shareAccess() : undefined;
      case "committed":
        return this.#show(message);
      case "status-wanted":
        return isLeader ? this.tabJoined() : undefined;
      case "status-delta": {
        if (isLeader) return;
        const status = this.#sharedStatus.receive(message, from);
        if (status) return this.#show({ type: "status", status });
        return this.context.broadcast({ type: "status-wanted" } satisfies TabMessage, from);
      }
      case "batches":
        return isLeader ? undefined : this.#showBatches(message.batches);
      default:
        if (!isLeader) this.#show(message);
    }
  }

  tabJoined(): void {
    this.client.emitBatches();
    this.#sharedStatus.sendComplete(this.#status);
  }

  tabLeft(tab: string): void {
    this.subscriptions.closeAll(tab);
    if (this.#present.has(tab)) this.announce("", tab);
    this.#present.delete(tab);
  }

  leaderChanged(): void {
    if (this.#hasMissedAccess) this.context.broadcast({ type: "access-wanted" } satisfies TabMessage);
    if (this.#wantsBatches) this.context.broadcast({ type: "status-wanted" } satisfies TabMessage);
    this.subscriptions.announce();
  }

  /** A leader without a connection fails the call, or lets it wait, by itself. */
  beforeForwarding(method: string): Promise<void> | undefined {
    return this.#isUnconfirmed && this.#status.connection !== "waiting"
      ? this.held.beforeForwarding(method)
      : undefined;
  }

  async alternative(name: string, request: unknown): Promise<Alternative | null> {
    if (name === "sign" && this.#hasKey) return {};
    if (["readChain", "renewGrant", "renewKeyGrant", "sign"].includes(name))
      return tryPage(this.context, name, request);
    return name === "access" && (await this.context.callPage("canRenew")) ? {} : null;
  }

  online(isChanged: boolean): void {
    if (isChanged) this.#environment.networkChanged();
    this.client.online(true);
  }

  close(): void {
    this.#isClosed = true;
    this.client.close();
    this.sources.close();
  }

  end(): void {
    this.#isClosed = true;
    this.client.end();
    this.sources.close();
  }

  /** Takes an event of this tab's own engine. */
  handleEvent(event: ClientEvent): void {
    if (!this.context.isLeader) return;
    if (event.type === "batch" || event.type === "committed") return void this.#commit.add(event);
    this.#commit.flush();
    if (event.type === "failure" && this.context.recover(event.failure)) return;
    // The lane waits for the page's decision, so a blocked page must be noticed.
    if (event.type === "void") this.context.callPage("ping").catch((thrown: unknown) => this.context.report(thrown));
    if (event.type === "group" && !event.config) this.subscriptions.deletedGroups.add(event.key);
    if (event.type === "undecryptable") this.subscriptions.demand.route(event.key, event.lease, false);
    if (event.type === "status") this.#setStatus(event.status);
    else if (event.type === "delivery") this.subscriptions.deliver(event);
    else if (event.type === "void") this.context.emit(event);
    else this.#share(event);
  }

  /** Sends a presence message on the leader's WebSocket. Every tab gets the replies, and picks its own. */
  announce(text: string, tab = this.context.tab): void {
    if (this.context.isLeader) {
      this.#present.add(tab);
      this.client.presence(`PR${tab}${text}`, (bytes: Uint8Array) => this.#share({ type: "presence", bytes }));
    } else this.context.broadcast({ type: "announce", text } satisfies TabMessage);
  }

  /** In the leader: uses a grant from now on, and passes it to the tabs that may lead later. */
  useGrant(grant: Uint8Array): void {
    this.client.offerGrant(grant);
    this.announceGrant(grant);
  }

  /** All tabs have the same cookies, so a 401 for them pauses every tab. */
  suspendGrant(isForAllTabs: boolean): void {
    this.#suspend();
    this.context.emit({ type: "grant-suspended" });
    if (isForAllTabs) this.context.broadcast({ type: "grant-suspended" } satisfies TabMessage);
  }

  #suspend(): void {
    this.#isSuspended = true;
    this.client.suspendGrant();
  }

  #noteGrant(grant: Uint8Array): void {
    this.#grant = grant;
    this.#isSuspended = false;
    this.context.emit({ type: "grant", grant });
  }

  announceGrant(grant: Uint8Array): void {
    this.#noteGrant(grant);
    this.context.broadcast({ type: "grant", grant } satisfies TabMessage);
  }

  /** Gives the other tabs this tab's keys, and then its latest grant. `first` is the one that it opened with. */
  async shareAccess(first?: Uint8Array): Promise<void> {
    await this.dataKeys.shareAll();
    const grant = this.#grant ?? first;
    // A tab that gets a grant ends its pause.
    if (grant && !this.#isSuspended) this.announceGrant(grant);
  }

  #takeGrant(grant: Uint8Array): void {
    try {
      this.client.offerGrant(grant);
      this.#noteGrant(grant);
    } catch (thrown) {
      // A tab with another holder key retains its own grant.
      if (WorkerError.from(thrown).code !== "client/holder-mismatch") throw thrown;
    }
  }

  /** Emits the status again, after the replies of this turn. */
  repeatStatus(): void {
    if (this.#isRepeatingStatus) return;
    this.#isRepeatingStatus = true;
    setTimeout(() => {
      this.#isRepeatingStatus = false;
      this.context.emit({ type: "status", status: this.#status });
    });
  }

  gainedKey(): void {
    this.keyWait.changed();
    this.lists.outbox.look("all");
  }

  wantBatches(): void {
    this.#wantsBatches = true;
    this.client.emitBatches();
  }

  /** Dates a record by the provider's clock. */
  dated({ ageMs = 0, ...record }: AppendRecord): AppendRecord & { createdAtMs: bigint } {
    return { ...record, createdAtMs: BigInt(Date.now() + this.#status.clockOffsetMs - ageMs) };
  }

  /** Stops the previous leader's writes, and returns the new fence. */
  async #claim(): Promise<bigint> {
    const fence = await this.client.claim();
    if (this.#certificate && (await this.client.holdOutdated(this.#certificate))) this.#share({ type: "held" });
    return fence;
  }

  #setStatus(status: Status): void {
    // A status can show a lost database before the failure's own event. It would end the subscription's iterators.
    const isLost = status.subscriptions.some(
      ({ failure }) => failure && hasCode(failure, ["store/evicted", "store/aborted"]),
    );
    // Neither is broadcast: the next leader continues the other tabs' subscriptions.
    if (status.storage === "evicted" || isLost) this.context.report(EVICTED);
    else if (status.halted) this.context.halt(status.halted);
    else this.#share({ type: "status", status });
  }

  #share(event: ClientEvent): void {
    if (event.type === "status") this.#sharedStatus.send(event.status);
    else this.context.broadcast(event);
    this.#show(event);
  }

  #shareCommit(committed: CommittedEvent[], batches: BatchEvent[]): void {
    for (const event of committed) this.#share(event);
    if (batches.length === 0) return;
    this.context.broadcast({ type: "batches", batches } satisfies TabMessage);
    this.#showBatches(batches);
  }

  #showBatches(batches: BatchEvent[]): void {
    if (this.#wantsBatches) for (const batch of batches) this.#show(batch);
  }

  #show(event: ClientEvent): void {
    const isCounts = event.type === "status" && hasSameStates(event.status, this.#status);
    if (event.type === "status") this.#status = event.status;
    // A status follows each chain read, which names the active key.
    if (event.type === "status") this.keyWait.changed();
    if (event.type === "key") this.gainedKey();
    if (event.type === "append") this.appends.update(event);
    else if (event.type === "committed") this.subscriptions.committed(event.key, event.lastItem);
    else this.authors.emit(event, isCounts ? COUNTS : event.type);
    if (event.type !== "status") return;
    this.sources.update(event.status);
    this.lists.outbox.takeStatus(event.status);
  }

  /** A full database refuses the fence. The worker stays up, so that the application can read and prune. */
  async #awaitSpace(thrown: unknown): Promise<undefined> {
    if (WorkerError.from(thrown).code !== "store/quota") throw thrown;
    if (this.#status.connection !== "waiting") this.context.report(thrown);
    this.#setStatus({ ...UNKNOWN, connection: "waiting", retryAtMs: Date.now() + FULL_RETRY_MS, storage: "quota" });
    await new Promise((resolve) => setTimeout(resolve, FULL_RETRY_MS));
  }
}
