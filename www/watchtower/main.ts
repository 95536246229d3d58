/** The Watchtower page: follows the demo's feed, draws what is stored, then what comes. */
import type { Failure } from "remuda";
import type { Feed, FeedItem, FeedStatus, KeyEntry } from "remuda/watchtower";
import { RemudaError, openFeed } from "remuda/watchtower";
import { byTestId, digest, element, facts, grouped, say } from "../shared/dom.js";
import { attempt, onPublish } from "../shared/publish-form.js";
import type { Tone } from "../shared/source-view.js";
import { Newest, badge, button, chip, drawFailedStart, drawFailure, drawNotice, drawRole, drawStorage, json, readable, row } from "../shared/source-view.js";
import { untilAnswered } from "../shared/until-answered.js";
import { Outbox } from "./outbox.js";
import type { Purchase } from "./purchase.js";

/** Rows that are drawn; the rest stays in the database. */
const SHOWN = 16;
const DRAW_MS = 120;
const RETRY_MS = 2_000;
/** Stands for the paid feed that the development provider sells itself. */
const DEMO_PAID = "demo-paid";

/** `GET {node}/demo/watchtower`. */
interface Info {
  streamId: string;
  schedule: { signingKeyId: string; pubkey: string; effectiveSequence: string }[];
  paid: boolean;
}

const address = new URL(location.href).searchParams;
const node = (address.get("node") ?? location.origin).replace(/\/+$/, "");
const database = address.get("database") ?? "remuda-feeds";
/** Only messages of this kind, when one is named. */
const kind = address.get("kind");
/** Whether the demo's word on the keys is taken before the actor's. */
const isPinned = address.get("pinned") !== "false" && !address.has("stream");
/** A stream on the node's chain. Without one, the page follows the demo's free feed. */
const stream = address.get("stream");

const STATES: Record<FeedStatus["state"], [Tone, string]> = {
  idle: ["quiet", "following elsewhere"],
  following: ["good", "following"],
  "awaiting-key": ["wait", "waits for a key"],
  "cursor-too-old": ["wait", "position is gone"],
  failed: ["bad", "stopped"],
  closed: ["quiet", "closed"],
};

class Page {
  #feed: Feed;
  #info: Info;
  readonly #purchase: Purchase | null;
  readonly #rows = new Newest("items", SHOWN);
  readonly #outbox = new Outbox(
    {
      probe: () => json(`${node}/demo/watchtower`),
      publish: (text) => json(`${node}/demo/watchtower/${stream === null ? "publish" : "paid"}`, { text }),
    },
    () => this.draw(),
  );
  #stored = 0n;
  #gaps = 0n;
  #verified = 0n;
  #last: Extract<FeedItem, { kind: "message" }> | null = null;
  #lastSequence: bigint | null = null;
  #equivocation: Uint8Array | null = null;
  #failure: Failure | null = null;
  /** The search for the provider's feed, while the followed one gets no answer. */
  #search: Promise<void> | null = null;
  #hasRestarted = false;
  #timer: ReturnType<typeof setTimeout> | null = null;

  constructor(feed: Feed, info: Info, purchase: Purchase | null) {
    this.#purchase = purchase;
    this.#feed = feed;
    this.#info = info;
    this.#listen();
    onPublish((text) => this.#outbox.publish(text));
    byTestId("rotate").addEventListener("click", () => void attempt("Changing the key failed.", () => json(`${node}/demo/watchtower/rotate`, {})));
    byTestId("publish").hidden = stream !== null && stream !== DEMO_PAID;
    byTestId("rotate").hidden = stream !== null;
  }

  #listen(): void {
    say(byTestId("where"), `node ${node} · stream ${this.#info.streamId} · database ${database}`);
    this.#feed.addEventListener("status", () => {
      this.draw();
      if (this.#feed.status.unreachable !== null) this.#search ??= this.#takeNewFeed();
    });
    this.#feed.addEventListener("role", () => this.draw());
    this.#feed.addEventListener("equivocation", ({ detail }) => {
      this.#equivocation = detail.evidence;
    });
  }

  /** The free feed is in the provider's memory, so a restart begins another. The paid feed changes with the provider's data. */
  async #takeNewFeed(): Promise<void> {
    try {
      const { info } = await untilAnswered(find, () => this.draw());
      if (info.streamId === this.#info.streamId) return;
      // The purchase belongs to the old feed too.
      if (this.#purchase) {
        await this.#outbox.whenEmpty();
        return location.reload();
      }
      const old = this.#feed;
      [this.#feed, this.#info] = [await open(info), info];
      this.#hasRestarted = true;
      this.#listen();
      await old.close();
    } catch (thrown) {
      this.#failure = RemudaError.from(thrown).toFailure();
    } finally {
      this.#search = null;
      this.draw();
    }
  }

  #forgetItems(): void {
    this.#rows.clear();
    this.#stored = this.#gaps = this.#verified = 0n;
    this.#last = this.#lastSequence = this.#equivocation = this.#failure = null;
    this.draw();
  }

  /** A pinned feed stops at a new key. It is opened again if the publisher confirms that key. */
  async #takeNewKeys(): Promise<boolean> {
    let info = this.#info;
    await attempt("Asking the publisher for its keys failed.", async () => ({ info } = await find()));
    if (info.schedule.length <= this.#info.schedule.length) return false;
    await this.#feed.close();
    [this.#feed, this.#info] = [await open(info), info];
    this.#listen();
    return true;
  }

  /** Draws every item, from the first that is stored. */
  async follow(): Promise<void> {
    this.draw();
    for (;;) {
      const feed = this.#feed;
      try {
        for await (const item of feed.items({ after: this.#stored })) this.#add(item);
        if (feed === this.#feed) return;
        this.#forgetItems();
      } catch (thrown) {
        const { failure } = this.#feed.status;
        const hasUnknownKey = isPinned && failure?.code === "watchtower/key-schedule";
        if (hasUnknownKey && (await this.#takeNewKeys())) continue;
        this.#failure = failure ?? RemudaError.from(thrown).toFailure();
        this.draw();
        await this.#wentOn();
      }
    }
  }

  /** Until the feed follows again. */
  #wentOn(): Promise<void> {
    return new Promise((resolve) => {
      const look = () => {
        if (this.#feed.status.state === "failed") return;
        this.#feed.removeEventListener("status", look);
        this.#failure = null;
        resolve();
      };
      this.#feed.addEventListener("status", look);
    });
  }

  #add(item: FeedItem): void {
    this.#stored = item.item;
    if (item.kind === "gap") {
      this.#gaps += item.last - item.first + 1n;
      const text = `${grouped(item.last - item.first + 1n)} messages are lost: they were no longer retained`;
      const data = { kind: "gap", first: String(item.first), last: String(item.last) };
      this.#rows.add(row("item", data, `${item.first}–${item.last}`, text, badge("waiting", "gap")));
    } else {
      this.#last = item;
      this.#countThrough(item.sequence);
      const data = { kind: "message", sequence: String(item.sequence), signingKey: String(item.signingKeyId) };
      const sealed = item.keyEpoch === null ? "" : `, opened with the key of epoch ${item.keyEpoch}`;
      const isSkipped = item.unopened === "watchtower/access-required";
      const unopened = isSkipped ? badge("waiting", "no key") : badge("refused", item.unopened ?? "");
      const verdict = item.payload === null ? unopened : badge("verified", `key ${item.signingKeyId}`, `Signed by key ${item.signingKeyId}${sealed}`);
      const text = element("span", {}, element("small", {}, item.messageKind), isSkipped ? `sealed, epoch ${item.keyEpoch} is over` : readable(item.payload));
      this.#rows.add(row("item", data, `#${item.sequence}`, text, verdict));
    }
    this.draw();
  }

  /** Every sequence up to a stored position was verified or reported lost. `status.verified` starts again with each visit. */
  #countThrough(sequence: bigint): void {
    const verified = sequence - this.#gaps;
    if (verified > this.#verified) this.#verified = verified;
  }

  // --- drawing

  draw(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = null;
      void this.#drawNow();
    }, DRAW_MS);
  }

  async #drawNow(): Promise<void> {
    const { status, role } = this.#feed;
    const standing = await this.#feed.standing().catch(() => null);
    if (standing) this.#lastSequence = standing.lastSequence;
    // The position also covers messages that the filter did not store. Its gaps are known once every item is drawn.
    if (standing && standing.lastItem <= this.#stored) this.#countThrough(standing.lastSequence ?? 0n);
    const state = this.#failure ? "failed" : status.state;
    const [tone, text]: [Tone, string] = status.unreachable === null || state === "failed" ? STATES[state] : ["wait", "no answer, asking again"];
    chip("state", state, tone, text);
    drawStorage(status.storage);
    drawRole(role, state === "failed");
    const verified = byTestId("verified");
    verified.dataset["thisVisit"] = String(status.verified);
    say(verified, grouped(this.#verified));
    const stored = byTestId("stored");
    stored.dataset["item"] = String(standing?.lastItem ?? this.#stored);
    say(stored, grouped(standing?.lastItem ?? this.#stored));
    say(byTestId("pending"), grouped(status.pending));
    say(byTestId("requests"), grouped(status.requests));
    this.#drawEvidence(status);
    this.#drawNotice(status);
    const held = this.#lastSequence === null ? "nothing stored" : `stays at sequence ${this.#lastSequence}`;
    drawFailure(this.#failure, held, () => void this.#feed.retry());
  }

  #drawNotice(status: FeedStatus): void {
    const { cursorTooOld, missingEpochs } = status;
    const { waiting } = this.#outbox;
    if (waiting > 0) {
      drawNotice(`${node} does not answer. The page connects again by itself. Keep it open: ${grouped(waiting)} of your updates still wait to be sent.`);
    } else if (cursorTooOld) {
      const { floorSequence, headSequence } = cursorTooOld;
      drawNotice(
        `What comes after sequence ${status.verifiedSequence} is no longer retained: the actor has ${floorSequence} to ${headSequence}.`,
        button("Resume at the oldest", () => void this.#feed.choose("resume"), "resume"),
        button("Go to the head", () => void this.#feed.choose("reattach"), "reattach"),
      );
    } else if (missingEpochs.length > 0 && !this.#purchase) {
      const epoch = missingEpochs[0]!;
      drawNotice(
        `${status.pending} messages are sealed under epoch ${epoch} and wait, in order, for its key.`,
        button("Get the key from the demo", () => void attempt("Getting the key failed.", () => this.#giveKey(epoch)), "give-key"),
      );
    } else {
      drawNotice(this.#hasRestarted ? "The provider restarted and began a new feed, with new keys. This page now follows it." : null);
    }
  }

  async #giveKey(epoch: bigint): Promise<void> {
    const { key } = await json<{ key: string }>(`${node}/demo/watchtower/content-key?epoch=${epoch}`);
    await this.#feed.giveKey(epoch, Uint8Array.from(key.match(/../g) ?? [], (pair) => parseInt(pair, 16)));
  }

  #drawEvidence(status: FeedStatus): void {
    const last = this.#last;
    const key = this.#info.schedule.at(-1);
    byTestId("evidence").replaceChildren(
      facts([
        ["Stream", this.#info.streamId],
        ["Signed by", last ? [`key ${last.signingKeyId} of the schedule`, element("small", {}, isPinned ? "pinned by this page" : "by the actor’s first word")] : "–"],
        ["Newest key known", key ? digest(key.pubkey) : "–"],
        ["Payload", last?.keyEpoch == null ? "readable by anyone" : `sealed, epoch ${last.keyEpoch}`],
        ["Two for one place", this.#equivocation ? `${this.#equivocation.length} bytes of evidence` : "none seen"],
        ["Not wanted", kind === null ? "nothing" : `${grouped(status.filtered)} of other kinds`],
        ["Came again", grouped(status.repeats)],
      ]),
    );
    const where = byTestId("standing");
    where.dataset["sequence"] = String(this.#lastSequence ?? "");
    where.replaceChildren(
      facts([
        ["Sequence", this.#lastSequence === null ? "–" : grouped(this.#lastSequence)],
        ["Items", grouped(this.#stored)],
        ["Reported lost", grouped(this.#gaps)],
      ]),
    );
  }
}

/** Loads the actor's entry point only for a stream on the chain. */
async function find(): Promise<{ info: Info; purchase: Purchase | null }> {
  if (stream === null) return { info: await json<Info>(`${node}/demo/watchtower`), purchase: null };
  const { Purchase } = await import("./purchase.js");
  const isDemo = stream === DEMO_PAID;
  const streamId = isDemo ? (await json<{ streamId: string }>(`${node}/demo/watchtower/paid`, {})).streamId : stream;
  const purchase = await Purchase.open(node, streamId, isDemo);
  return { info: { streamId, schedule: [], paid: purchase !== null }, purchase };
}

function open(info: Info): Promise<Feed> {
  const schedule: KeyEntry[] = info.schedule.map(({ signingKeyId, pubkey, effectiveSequence }) => ({
    signingKeyId: BigInt(signingKeyId),
    pubkey,
    effectiveSequence: BigInt(effectiveSequence),
  }));
  return openFeed({
    endpoint: node,
    allowLoopback: true,
    database,
    stream: info.streamId,
    start: 0n,
    cadence: { leastMs: 250, mostMs: 5_000 },
    ...(isPinned && { schedule }),
    ...(kind !== null && { filter: { field: "kind", op: "eq", value: kind } }),
  });
}

function drawLinks(): void {
  for (const [id, name] of [["free-feed", null], ["paid-feed", DEMO_PAID]] as const) {
    const link = byTestId<HTMLAnchorElement>(id);
    const query = new URLSearchParams(address);
    if (name === null) query.delete("stream");
    else query.set("stream", name);
    link.search = String(query);
    if (name === stream) link.setAttribute("aria-current", "page");
  }
}

async function main(): Promise<void> {
  drawLinks();
  for (;;) {
    try {
      const { info, purchase } = await find();
      drawNotice(null);
      const feed = await open(info);
      purchase?.start(feed);
      await new Page(feed, info, purchase).follow();
      return;
    } catch (thrown) {
      if (thrown instanceof RemudaError && thrown.code !== "actor/unreachable") throw thrown;
      drawNotice(`${node} does not answer (${String(thrown)}); trying again.`);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

main().catch((thrown: unknown) => drawFailedStart(RemudaError.from(thrown).toFailure()));
