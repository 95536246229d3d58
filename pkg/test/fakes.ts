/** The browser's parts that workers share, in one process: locks, channels, and a database with one network behind it. */
import type { Environment } from "../src/cbqs/environment.js";
import type { ClientEvent, Enqueued } from "../src/cbqs/events.js";
import type { AnySpec, WorkerOptions } from "../src/cbqs/options.js";
import { streamService } from "../src/cbqs/service.js";
import { Host } from "../src/runtime/host.js";
import type { BetweenTabs, Channel } from "../src/runtime/leader.js";
import type { Locks } from "../src/runtime/locks.js";
import { Caller } from "../src/runtime/rpc.js";
import type { FromWorker } from "../src/runtime/service.js";
import type { Decision, DeliveryState, GroupMutation, GroupName, GroupSettings, NewGroup, Redrive, Redriven } from "../src/cbqs/group-types.js";
import { FORGETFUL } from "../src/keys/member-vault.js";
import { UNKNOWN } from "../src/cbqs/options.js";
import type { ExpectedGeneration, Hydrated, Place, SnapshotDraft, SnapshotPart } from "../src/cbqs/snapshots.js";
import type {
  AppendEvent,
  AppendRecord,
  Boundary,
  Item,
  Lane,
  LaneMutation,
  LanePage,
  NewLane,
  OutboxEntry,
  Recording,
  Status,
  SubscriptionSpec,
} from "../src/cbqs/types.js";

export const LANE = "11".repeat(32);
export const STREAM = "22".repeat(32);
export const SPEC: SubscriptionSpec = { lanes: [LANE], verification: "scoped-proofs" };

export { settle } from "./stepped-clock.js";

export function record(item: bigint, bytes = 1): Item {
  return {
    kind: "record",
    item,
    record: "application",
    encryptionGeneration: 0n,
    sealed: null,
    brokerEpoch: 0n,
    sequence: item - 1n,
    checkpoint: "33".repeat(32),
    lane: LANE,
    messageId: item.toString(16).padStart(64, "0"),
    createdAtMs: 1n,
    expiresAtMs: 2n,
    payload: new Uint8Array(bytes),
    assurance: "lane-set",
  };
}

export class Origin {
  readonly held = new Map<string, object>();
  readonly queues = new Map<string, (() => void)[]>();
  /** How to take a lock away from whoever holds it. */
  readonly thefts = new Map<string, () => void>();
  readonly channels = new Set<FakeChannel>();
  readonly rows = new Map<string, Item[]>();
  /** The outbox of the database. */
  readonly outbox: OutboxEntry[] = [];
  /** Loses every message between tabs. */
  isDeaf = false;
  /** Loses messages of one type. */
  loses: BetweenTabs["type"] | null = null;

  locks(tab: { isDead: boolean; releases: (() => void)[] }): Locks {
    return {
      request: async (name, options, whileHeld) => {
        if (options.mode === "shared") return whileHeld({ name });
        if (options.steal) {
          this.thefts.get(name)?.();
        } else if (this.held.has(name)) {
          if (options.ifAvailable) return whileHeld(null);
          await new Promise<void>((resolve, reject) => {
            const queue = this.queues.get(name) ?? [];
            this.queues.set(name, queue);
            const turn = () => resolve();
            queue.push(turn);
            options.signal?.addEventListener("abort", () => {
              const at = queue.indexOf(turn);
              if (at < 0) return;
              queue.splice(at, 1);
              reject(options.signal!.reason);
            });
            tab.releases.push(() => void (queue.indexOf(turn) >= 0 && queue.splice(queue.indexOf(turn), 1)));
          });
        }
        const lock = { name };
        this.held.set(name, lock);
        const release = () => {
          if (this.held.get(name) !== lock) return;
          this.held.delete(name);
          this.queues.get(name)?.shift()?.();
        };
        tab.releases.push(release);
        const stolen = new Promise<never>((_, reject) => this.thefts.set(name, () => reject(new DOMException("stolen", "AbortError"))));
        try {
          await Promise.race([whileHeld(lock), stolen]);
        } finally {
          release();
        }
      },
    };
  }

  /** What the owner makes of an entry: in the database first, then told by it. */
  advance(entry: bigint, change: Partial<AppendEvent>): AppendEvent {
    const found = this.outbox.find((one) => one.entry === entry)!;
    Object.assign(found, change);
    const { messageId, state, record, failure } = found;
    return { type: "append", entry, messageId, state, record, failure };
  }

  commit(key: string, items: Item[]): void {
    this.rows.set(key, [...(this.rows.get(key) ?? []), ...items]);
  }
}

export class FakeChannel implements Channel {
  onmessage: ((event: { data: BetweenTabs }) => void) | null = null;
  constructor(private readonly origin: Origin) {
    origin.channels.add(this);
  }
  postMessage(message: BetweenTabs): void {
    if (this.origin.isDeaf || this.origin.loses === message.type) return;
    const data = structuredClone(message);
    for (const other of this.origin.channels) {
      if (other !== this) queueMicrotask(() => this.origin.channels.has(other) && other.onmessage?.({ data }));
    }
  }
  close(): void {
    this.origin.channels.delete(this);
  }
}

interface Hydration {
  key: string;
  generation: ExpectedGeneration;
  resolve(hydrated: Hydrated): void;
  reject(error: unknown): void;
}

export class FakeClient {
  readonly open = new Set<string>();
  /** How often it was told to look into the outbox. */
  looks = 0;
  isRunning = false;
  /** Answers the making of a lane instead. */
  laneAnswer: (() => Promise<LaneMutation>) | null = null;
  /** Where an append waits instead of being stored. */
  stall: Promise<never> | null = null;
  #ended!: { resolve(): void; reject(error: unknown): void };
  constructor(
    readonly origin: Origin,
    readonly options,
  ) {}
  run(): Promise<void> {
    this.isRunning = true;
    return new Promise((resolve, reject) => (this.#ended = { resolve, reject }));
  }
  fail(error: unknown): void {
    this.#ended.reject(error);
  }
  async claim(): Promise<bigint> {
    return 1n;
  }
  key(spec: AnySpec): string {
    return "group" in spec ? `${spec.verification}:${spec.lane}:${spec.group}` : `${spec.verification}:${spec.lanes}`;
  }
  earlierKey(key: string): string {
    return `earlier:${key}`;
  }
  async loadEarlier(): Promise<boolean> {
    return false;
  }
  subscribe(spec: AnySpec): string {
    const key = this.key(spec);
    this.open.add(key);
    return key;
  }
  unsubscribe(key: string): void {
    this.open.delete(key);
  }
  recorded: string | null = null;
  async startRecording(key: string, maxBytes: number): Promise<void> {
    this.recorded = `${key} ${maxBytes}`;
  }
  async stopRecording(): Promise<Recording | null> {
    const file = this.recorded === null ? null : new TextEncoder().encode(this.recorded);
    this.recorded = null;
    return file && { file, items: 1, isComplete: true };
  }
  hydrations: Hydration[] = [];
  async hydrate(spec: SubscriptionSpec, generation: ExpectedGeneration): Promise<Hydrated> {
    const key = this.subscribe(spec);
    return new Promise((resolve, reject) => this.hydrations.push({ key, generation, resolve, reject }));
  }
  async draftSnapshots(_: string, lastItem: bigint, parts: readonly SnapshotPart[]): Promise<SnapshotDraft> {
    const manifests = parts.map((_, index) => ({ bytes: new Uint8Array(100).fill(index + 1), digest: new Uint8Array(32).fill(index) }));
    return { receipt: Uint8Array.of(Number(lastItem)), manifests };
  }
  accepted: string[] = [];
  acceptGap(key: string): void {
    this.accepted.push(key);
  }
  /** Whether the browser has closed its database. */
  isGone = false;
  async read(key: string, after: bigint, maxBytes: number): Promise<Item[]> {
    if (this.isGone) throw Object.assign(new Error("x"), { code: "store/evicted", remedy: "surface", meaning: "m" });
    const page: Item[] = [];
    let bytes = 0;
    for (const item of this.origin.rows.get(key) ?? []) {
      if (item.item <= after) continue;
      if (bytes >= maxBytes) break;
      page.push(item);
      bytes += item.kind === "record" ? (item.payload?.length ?? 0) : 0;
    }
    return page;
  }
  async boundary(key: string): Promise<Boundary | null> {
    const last = this.origin.rows.get(key)?.at(-1);
    if (!last) return null;
    return { brokerEpoch: 0n, sequence: last.item, checkpoint: null, lastItem: last.item, revision: 1n, anchor: "provider" };
  }
  async enqueue({ lane, payload, messageId = "44".repeat(32), expiresAtMs = 0n, createdAtMs }): Promise<Enqueued> {
    await this.stall;
    const entry = BigInt(this.origin.outbox.length + 1);
    const rest = { record: null, failure: null, createdAtMs, sealed: null };
    this.origin.outbox.push({ entry, messageId, state: "queued", lane, payload, expiresAtMs, ...rest });
    return { entry, messageId };
  }
  /** What was sent past the outbox. */
  readonly sent: AppendRecord[] = [];
  async send(record: AppendRecord): Promise<Place> {
    this.sent.push(record);
    return { brokerEpoch: 0n, sequence: BigInt(this.sent.length) };
  }
  laneId(laneNonce: string): string {
    return laneNonce;
  }
  enqueued(): void {
    this.looks += 1;
  }
  async outbox(after: bigint, maxBytes: number): Promise<OutboxEntry[]> {
    const entries = this.origin.outbox.filter(({ entry }) => entry > after);
    return structuredClone(entries.slice(0, maxBytes === 1 ? 1 : 2));
  }
  resend(entry: bigint): void {
    this.emit(this.origin.advance(entry, { state: "queued", record: null }));
  }
  dismiss(entry: bigint): void {
    this.origin.outbox.splice(this.origin.outbox.findIndex((one) => one.entry === entry), 1);
  }
  readonly lanes: Lane[] = [];
  readonly dataKeys: bigint[] = [];
  async createLane(lane: NewLane): Promise<LaneMutation> {
    if (this.laneAnswer) return this.laneAnswer();
    const made: Lane = { lane: lane.laneNonce ?? LANE, metadataHash: lane.metadataHash ?? "0".repeat(64), status: "active" };
    this.lanes.push(made);
    return { ...made, receipt: "0".repeat(64) };
  }
  async closeLane(lane: string): Promise<LaneMutation> {
    const made = this.lanes.find((one) => one.lane === lane)!;
    made.status = "closed";
    return { ...made, receipt: "0".repeat(64) };
  }
  async listLanes(after: string | null | undefined, limit: number): Promise<LanePage> {
    const lanes = this.lanes.filter(({ lane }) => lane > (after ?? "")).slice(0, limit);
    return { lanes, nextAfter: lanes.length === limit ? lanes.at(-1)!.lane : null };
  }
  /** What was decided of which lease, and how each is answered. */
  readonly decided: [string, Decision][] = [];
  refuseDecision: unknown = null;
  /** The last demand for each group. */
  readonly demands = new Map<string, number>();
  demand(key: string, count: number): void {
    this.demands.set(key, count);
  }
  async decide(_: string, lease: string, decision: Decision): Promise<DeliveryState> {
    this.decided.push([lease, decision]);
    if (this.refuseDecision) throw this.refuseDecision;
    return deliveryState(lease, decision.action);
  }
  readonly groups = new Map<string, NewGroup>();
  async createGroup(config: NewGroup): Promise<GroupMutation> {
    this.groups.set(config.group, config);
    return { config, receipt: "66".repeat(32) };
  }
  async updateGroup(config: GroupName & GroupSettings): Promise<GroupMutation> {
    return this.createGroup(config);
  }
  async deleteGroup({ group }: GroupName): Promise<GroupMutation> {
    this.groups.delete(group);
    return { config: null, receipt: "66".repeat(32) };
  }
  async redrive({ sequence }: Redrive): Promise<Redriven> {
    return { ...deliveryState("", "redrive"), lease: null, sequence, receipt: "66".repeat(32) };
  }
  addDataKey(generation: bigint): void {
    this.dataKeys.push(generation);
  }
  async publishKeyBatch({ generation, sign }): Promise<Uint8Array> {
    return sign(new Uint8Array(32).fill(Number(generation)));
  }
  /** How often it read the kept data keys. */
  restored = 0;
  async restoreKeys(): Promise<void> {
    this.restored += 1;
  }
  online(): void {}

  noteExpiry(): void {}
  close(): void {
    if (this.isRunning) this.#ended.resolve();
  }
  emit(event: ClientEvent): void {
    this.options.onEvent(event);
  }
}

export function deliveryState(lease: string, action: DeliveryState["action"]): DeliveryState {
  const times = { availableAtMs: null, leaseExpiresAtMs: null, terminalAtMs: null, deadUntilMs: null };
  return { action, lease, cycle: "77".repeat(32), sequence: 0n, attempt: 1, ...times, reason: null, successor: null };
}

/** As a fast stream acknowledges, and as it then shows. */
export const PROVISIONAL = { state: "provisional", record: { brokerEpoch: 0n, sequence: 7n, durable: false } } as const;
export const DURABLE = { state: "durable", record: { brokerEpoch: 0n, sequence: 7n, durable: true, evidence: "55".repeat(32) } } as const;
export const FAILED = {
  state: "failed",
  failure: { code: "provider/idempotency-conflict", remedy: "fix-request", rule: "CIP-39 §11.1", meaning: "m" },
} as const;

export function status(over: Partial<Status> = {}): Status {
  return { ...UNKNOWN, connection: "open", transport: "long-poll", ...over };
}

/** A worker's host, driven as its page would. */
export class Tab {
  readonly posted: FromWorker[] = [];
  readonly host: Host;
  readonly life = { isDead: false, releases: [] as (() => void)[] };
  client!: FakeClient;
  channel!: FakeChannel;
  onPost: ((message: FromWorker) => void) | null = null;
  readonly #calls = new Caller((call) => this.host.receive(call));

  constructor(
    readonly origin: Origin,
    over: Partial<Environment> = {},
  ) {
    const service = streamService({
      load: async () => ({ open: async (options) => (this.client = new FakeClient(origin, options)) }),
      networkChanged: () => undefined,
      sign: async () => new Uint8Array(64),
      agree: async () => new Uint8Array(32),
      vault: async () => FORGETFUL,
      transferKey: async () => TRANSFER_KEY,
      ...over,
    });
    const shared = { locks: origin.locks(this.life), channel: () => (this.channel = new FakeChannel(origin)) };
    this.host = new Host(service, shared, (message) => this.#took(structuredClone(message)));
  }

  call(name: string, ...args: unknown[]) {
    return this.#calls.call(name, args);
  }

  open(over: Partial<WorkerOptions> = {}) {
    return this.call("open", { ...OPTIONS, ...over });
  }

  /** As when a tab is killed: its worker says nothing any more, and the browser lets its locks go. */
  kill(): void {
    this.life.isDead = true;
    this.origin.channels.delete(this.channel);
    if (this.channel) this.channel.postMessage = () => undefined;
    for (const release of this.life.releases.splice(0)) release();
  }

  events(type: string) {
    return this.posted.flatMap((message) => (message.type === "event" && message.event.type === type ? [message.event] : []));
  }

  #took(batch: FromWorker): void {
    const messages = [batch].flat();
    this.posted.push(...messages);
    this.onPost?.(batch);
    for (const message of messages) if (message.type === "result" || message.type === "error") this.#calls.receive(message);
  }
}

export const OPTIONS = {
  database: "d",
  user: "u",
  storage: "durable" as const,
  context: "",
  streamId: STREAM,
  nodes: ["https://node.example"],
  quorum: null,
  endpoints: [],
  allowLoopback: false,
  dataKeys: null,
  grant: new Uint8Array(1),
  keyStream: null,
  key: null,
  renewsGrant: false,
  returnsVoid: false,
  reseals: false,
};

export const CONNECT = { database: "d", context: "", streamId: STREAM, node: "https://node.example", grant: new Uint8Array(1), signer: async () => new Uint8Array(64) };
export const noWasm = () => Promise.reject(new Error("a fake client has no WebAssembly"));
const TRANSFER_KEY = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
