/** A dishonest provider. It stands before the honest one, and changes what chosen machines receive. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { askingPlainly, KINDS, open, routeOf, type Slot } from "../lies/answers.js";
import { integer } from "../lies/layout.js";
import type { Link, Peer, Server } from "../support/network.js";
import type { Provider } from "../support/provider.js";
import type { Random } from "../support/random.js";
import type { Coverage } from "./coverage.js";
import { isRequest, REQUEST } from "./ledger.js";
import { SECRET } from "./model.js";
import type { Stage } from "./stage.js";

export const MANNERS = ["fork", "earlier", "foreign", "entries", "field", "refuse", "withhold"] as const;

export interface Lie {
  /** A device, or `owner`. */
  victim: string;
  /** A route, `session` for the WebSocket and long-poll, `reads` for all but those, `all`, or one of `METHODS`. */
  about: string;
  manner: (typeof MANNERS)[number];
  random: Random;
  /** The share of the requests that it applies to. The default is all. */
  share?: number;
  /** It ends when it has been told. */
  isOnce?: boolean;
  /** The field that it has chosen, and its false value. It keeps to them. */
  choice?: { path: string; kind: string };
}

/** The requests of a session that a lie can single out. */
export const METHODS = { append: 1, createLane: 5, listLanes: 7, subscribe: 11 };
/** `rate-limited` and `backpressure`. Both ask the client to try again. */
const REFUSALS = [3913, 3914];

/** The start of a presence message, which is JSON. */
const PRESENCE = Buffer.from("PR");
/** The tag of the instruction, after its version. */
const CREATE_STREAM = 4;
const COLD_MS = 2_000;
/** The default of `request_timeout_ms` in the session's configuration. */
const REQUEST_TIMEOUT_MS = 60_000;
/** The slowest upload that a session allows for, by `crate/session/src/slow_link.rs`. */
const UPLOAD_BYTES_PER_SECOND = 1_024;
const CHECKPOINT = "cbqs/checkpoint-receipt/v1";

const victimOf = ({ name }: Link): string => (/^(server|command)/.test(name) ? "owner" : name);

/** A new data folder has its seed in the log of its root, as the value of the row `seed`. See `identity.rs`. */
export function secretKeyOf({ folder }: Provider, publicKey: string): Uint8Array {
  const log = folder.open("provider.wal").bytes;
  const at = log.indexOf("seed");
  for (let start = at; start < at + 16; start++) {
    const seed = log.subarray(start, start + 32);
    const key = keccak_256(Buffer.concat([Buffer.from("remuda-dev-key:"), seed, Buffer.from("provider")]));
    if (publicKey.endsWith(Buffer.from(ed25519.getPublicKey(key)).toString("hex"))) return key;
  }
  throw new Error("The root's log has no seed of the provider's key.");
}

export class Liar {
  readonly lies = new Set<Lie>();
  /** The second history. */
  fork: (Provider & { isFrozen?: boolean }) | undefined;
  /** Whether only the second history has received one of the owner's instructions. */
  hasForkedInstruction = false;
  /** Whether the feature `cold` is in force. */
  isCold = false;
  /** By device, URL and size of a request: when it was first requested. */
  readonly #firstReadsMs = new Map<string, number>();
  /** The machines whose last registry had a false context. */
  readonly #misled = new Set<Link>();
  /** The honest answers so far, by route. */
  readonly #answers = new Map<string, { stream: string; body: Buffer }[]>();

  constructor(
    private readonly stage: Stage,
    private readonly coverage: Coverage,
  ) {}

  standBefore(provider: Provider): void {
    const copy = { folder: provider.folder.copy() } as Provider;
    const registry = provider.fetch(
      new Request(`${provider.url}/registry`, { headers: { host: provider.url.slice(7) } }),
    );
    let key: () => Uint8Array;
    void registry.then(async (response) => {
      const { providerKey } = await response.json();
      let found: Uint8Array;
      key = () => (found ??= secretKeyOf(copy, providerKey));
    });
    this.stage.world.network.wrap(provider.url, (server) => ({
      fetch: (request, from) => this.#fetch(server, key, request, from),
      socket: (request, client, from) => this.#socket(server, key, request, client, from),
    }));
  }

  #active(from: Link, route: string): Lie[] {
    const covers = (about: string): boolean =>
      about === "all" || about === route || (about === "reads" && route !== "session");
    const applies = ({ victim, about, share, random }: Lie): boolean =>
      victim === victimOf(from) && covers(about) && (share === undefined || random.chance(share));
    return [...this.lies].filter(applies);
  }

  #told(lie: Lie, route: string): void {
    const [{ victim, manner }, { model }] = [lie, this.stage];
    if (victim === "pruner") return;
    if (lie.isOnce) this.lies.delete(lie);
    // An answer that is refused or missing says nothing, and so excuses no more than a bad network does.
    const isSilent = manner === "refuse" || manner === "withhold";
    model.note(isSilent ? "outage" : "lie", victim);
    if (route === "range" && !isSilent) model.note("false-range", victim);
    if (route === "session" && manner === "fork") model.note("fork", victim);
    model.happened.add(`${manner} to ${victim.split("-")[0]}`);
    this.coverage.countLie(manner, route);
  }

  /** Answers one request of a session with an error, or not at all. Returns whether it has. */
  #deny(frame: Buffer, client: Peer, from: Link): boolean {
    const method = isRequest(frame) && frame.readUInt16BE(REQUEST.method);
    const lie = [...this.lies].find(({ victim, about }) => victim === victimOf(from) && METHODS[about] === method);
    if (!lie) return false;
    this.#told(lie, lie.about);
    if (lie.manner === "withhold") this.#withhold(frame, lie.victim);
    const id = frame.subarray(REQUEST.id, REQUEST.id + 32);
    const code = integer(lie.random.pick(REFUSALS), 2);
    if (lie.manner === "refuse")
      client.send(Buffer.concat([Buffer.of(1, 7, 1), id, Buffer.of(0), code, Buffer.alloc(8)]));
    return true;
  }

  /** An answer is being withheld for as long as the client waits for it. The wait starts after the time for the upload. */
  #withhold(request: Buffer, victim: string): void {
    const { stage } = this;
    const uploadMs = Math.floor(request.length / UPLOAD_BYTES_PER_SECOND) * 1_000;
    if (uploadMs > 0) void stage.model.during("outage", victim, stage.world.timer(uploadMs));
    stage.stalledUntilMs = Math.max(stage.stalledUntilMs, stage.world.now + uploadMs + REQUEST_TIMEOUT_MS);
  }

  #overhear(bytes: Uint8Array, from: Link): void {
    if (this.stage.features.has("encrypted") && Buffer.from(bytes).includes(SECRET))
      this.stage.model.report("access/plaintext-sent", `${from.name} sent a text without encrypting it`);
  }

  #forkFor(lies: Lie[], url: string, route: string): Provider | undefined {
    const lie = lies.find(({ manner }) => manner === "fork");
    if (!lie || !this.fork || new URL(this.fork.url).host !== new URL(url).host) return undefined;
    // A stream that only the second history has is lost with it. The step `restore` covers lost streams.
    const isCreating = Object.values(this.stage.model.tenants).some((it) => it.isRequested && !it.exists);
    if (isCreating && route === "instructions") return undefined;
    this.hasForkedInstruction ||= route === "instructions" && lie.victim === "owner";
    this.#told(lie, route);
    return this.fork;
  }

  #isFirstRead(url: string, body: Uint8Array, { name }: Link): boolean {
    const [key, { now }] = [`${name} ${url} ${body.length}`, this.stage.world];
    if (!this.isCold || !/^[ab]$/.test(name) || !url.includes("/snapshots/")) return false;
    if (!this.#firstReadsMs.has(key)) this.#firstReadsMs.set(key, now);
    return now - this.#firstReadsMs.get(key) < COLD_MS;
  }

  async #fetch(server: Server, key: () => Uint8Array, received: Request, from: Link): Promise<Response> {
    const { url, method, headers } = received;
    const [route, sent] = [routeOf(url), new Uint8Array(await received.arrayBuffer())];
    this.#overhear(sent, from);
    const lies = this.#active(from, route);
    const lieOf = (manner: string): Lie | undefined => lies.find((lie) => lie.manner === manner);
    if (lieOf("refuse")) {
      this.#told(lieOf("refuse"), route);
      return new Response(null, { status: lieOf("refuse").random.pick([404, 503]) });
    }
    if (route !== "session" && this.#isFirstRead(url, sent, from)) {
      this.#told({ victim: from.name, about: route, manner: "refuse", random: this.stage.world.random }, route);
      return new Response(null, { status: 404 });
    }
    // A stream that is created under a false context spoils its name, and the model's tenants cannot take another.
    if (route === "instructions" && sent[1] === CREATE_STREAM && this.#misled.has(from)) {
      this.stage.model.excuse("creation-under-false-context", from);
      return new Response(null, { status: 503 });
    }
    const fork = this.#forkFor(lies, url, route);
    const request = new Request(url, { method, headers, ...(sent.length > 0 && { body: sent }) });
    const response = await (fork ?? server).fetch(askingPlainly(request), from);
    if (lieOf("withhold")) {
      this.#told(lieOf("withhold"), route);
      return new Promise(() => {});
    }
    if (response.status !== 200 || route === "session") return response;
    const stream = /[\da-f]{64}/.exec(url)?.[0] ?? "";
    const honest = Buffer.from(await response.arrayBuffer());
    const body = this.#answer(lies, route, stream, honest, key, Boolean(fork));
    if (route === "registry")
      if (body.includes(`"${JSON.parse(String(honest)).context}"`)) this.#misled.delete(from);
      else this.#misled.add(from);
    return new Response(body, response);
  }

  #socket(server: Server, key: () => Uint8Array, request: Request, client: Peer, from: Link): Peer | undefined {
    if (from.name === "b" && this.stage.features.has("polling")) return undefined;
    const fork = this.#forkFor(this.#active(from, "session"), request.url, "session");
    const stream = /[\da-f]{64}/.exec(request.url)?.[0] ?? "";
    let isSilent = false;
    const send = (message: Uint8Array): void => {
      if (isSilent) return;
      if (fork) this.stage.model.note("lie", victimOf(from));
      const bytes = Buffer.from(message);
      const isPresence = bytes.subarray(0, PRESENCE.length).equals(PRESENCE);
      // A lie about every frame would only end each handshake.
      const lies = isPresence ? [] : this.#active(from, "session").filter(({ random }) => random.chance(0.3));
      // A frame that is missing between two others is a lie. Silence lasts until the connection ends.
      const silence = lies.find(({ manner, random }) =>
        manner === "entries" ? random.chance(0.3) : manner === "withhold" || manner === "refuse",
      );
      isSilent = silence?.manner === "withhold";
      if (silence) this.#told(silence, "frame");
      if (silence?.manner === "refuse") client.close(1011);
      if (!silence) client.send(isPresence ? bytes : this.#answer(lies, "frame", stream, bytes, key, Boolean(fork)));
    };
    const peer = (fork ?? server).socket(request, { send, close: (code) => client.close(code) }, from);
    const overhear = (message: Uint8Array): void => {
      this.#overhear(message, from);
      if (!this.#deny(Buffer.from(message), client, from)) peer.send(message);
    };
    return peer && { send: overhear, close: (code) => peer.close(code) };
  }

  #answer(lies: Lie[], route: string, stream: string, honest: Buffer, key: () => Uint8Array, isFork: boolean): Buffer {
    const others = this.#answers.get(route) ?? this.#answers.set(route, []).get(route);
    let body = honest;
    for (const lie of lies) {
      const before = body;
      if (lie.manner === "earlier" || lie.manner === "foreign") {
        const fitting = others.filter((it) => (it.stream === stream) === (lie.manner === "earlier"));
        body = lie.random.pick(fitting)?.body ?? body;
      } else if (lie.manner === "entries" || lie.manner === "field") {
        const { slots, encode } = open(route, body);
        const known = (path: string): unknown[] =>
          others.slice(-8).flatMap((it) =>
            open(route, it.body)
              .slots.filter((slot) => slot.path === path)
              .map((slot) => slot.value),
          );
        if (lie.manner === "entries" ? rearrange(lie, slots) : falsify(lie, slots, known)) body = encode(key());
      }
      if (!body.equals(before)) this.#told(lie, route);
    }
    if (!isFork) others.push({ stream, body: honest });
    if (isFork || body !== honest) this.#noteCheckpoints(route, body, isFork ? undefined : honest);
    return body;
  }

  /** Notes the checkpoints of an answer that the honest one lacks. A page that ends at one follows another history. */
  #noteCheckpoints(route: string, body: Buffer, honest?: Buffer): void {
    for (const { domain, value } of open(route, body).slots) {
      if (domain !== CHECKPOINT || honest?.includes(value)) continue;
      const digest = keccak_256(Buffer.concat([Buffer.from(CHECKPOINT), value.subarray(0, -64)]));
      this.stage.model.falseCheckpoints.add(Buffer.from(digest).toString("hex"));
    }
  }
}

/** Changes one field wherever it occurs, or at one of its places. */
function falsify(lie: Lie, slots: Slot[], known: (path: string) => unknown[]): boolean {
  if (slots.length === 0) return false;
  if (!slots.some(({ path }) => path === lie.choice?.path)) {
    const { path, shape } = lie.random.pick(slots);
    lie.choice = { path, kind: lie.random.pick(KINDS[shape]) };
  }
  const { path, kind } = lie.choice;
  const [places, values] = [slots.filter((slot) => slot.path === path), known(path)];
  for (const { value, falsify } of lie.random.chance(0.5) ? places : [lie.random.pick(places)])
    falsify(
      kind,
      values.filter((other) => (Buffer.isBuffer(value) ? !value.equals(other) : other !== value)),
    );
  return true;
}

/** Drops, moves and repeats the entries of one list. The ends of a list get the most attention, as its readers' checks do. */
function rearrange({ random }: Lie, slots: Slot[]): boolean {
  const lists = slots.filter(({ length }) => length > 0);
  // A page's own list is the longest in bytes.
  const list = random.chance(0.6) ? lists.toSorted((a, b) => b.value.length - a.value.length)[0] : random.pick(lists);
  if (!list) return false;
  const order = Array.from({ length: list.length }, (_, index) => index);
  const index = (last: number): number => random.pick([0, last, random.between(0, last)]);
  // One omission is the hardest change to notice. It is of one entry, or of all up to one.
  const [isOmission, at] = [random.chance(0.5), random.between(0, order.length - 1)];
  if (isOmission && random.chance(0.6)) order.splice(at, 1);
  else if (isOmission) order.splice(0, random.pick([at + 1, order.length]));
  for (let left = isOmission ? 0 : random.between(1, 3); left > 0 && order.length > 0; left--) {
    const action = random.pick(["drop", "drop", "move", "move", "repeat"]);
    const from = index(order.length - 1);
    const [entry] = action === "repeat" ? [order[from]] : order.splice(from, 1);
    if (action !== "drop") order.splice(index(order.length), 0, entry);
  }
  list.rearrange(order);
  return true;
}
