/** The page of broadcasts: signs updates as one author, and receives that author's updates from a broker. */
import type { Failure } from "remuda";
import type { SubscriberStatus, Update } from "remuda/bps";
import { RemudaError, openPublisher, openSubscriber, ownerOf } from "remuda/bps";
import { byTestId, digest, element, facts, grouped, say } from "../shared/dom.js";
import { onPublish } from "../shared/publish-form.js";
import type { Tone } from "../shared/source-view.js";
import { Newest, badge, chip, drawFailedStart, drawFailure, drawNotice, drawRole, drawStorage, json, readable, row } from "../shared/source-view.js";
import { untilAnswered } from "../shared/until-answered.js";
import { Link, type Sides } from "./link.js";

/** Rows that are drawn; the rest stays in the database. */
const SHOWN = 16;
const DRAW_MS = 120;

const address = new URL(location.href).searchParams;
const node = (address.get("node") ?? location.origin).replace(/\/+$/, "");
const sockets = node.replace(/^http/, "ws");
const database = address.get("database") ?? "remuda-feeds";
const topic = address.get("topic") ?? "52656d756461".padEnd(64, "0");
const isDirect = address.get("transport") === "direct";

const STATES: Record<SubscriberStatus["state"], [Tone, string]> = {
  idle: ["quiet", "received elsewhere"],
  connecting: ["wait", "connecting"],
  open: ["good", isDirect ? "open, directly" : "open, over the node"],
  waiting: ["wait", "connects again"],
  failed: ["bad", "stopped"],
  closed: ["quiet", "closed"],
};

class Page {
  readonly #link: Link;
  readonly #rows = new Newest("items", SHOWN);
  #stored = 0n;
  #missing = 0n;
  #index: bigint | null = null;
  #sent: bigint | null = null;
  #failure: Failure | null = null;
  #wasOpen = false;
  #timer: ReturnType<typeof setTimeout> | null = null;

  constructor(link: Link) {
    this.#link = link;
    link.addEventListener("change", () => this.draw());
    byTestId("publish").hidden = link.sides.publisher === null;
    onPublish((text) => this.#publish(text));
  }

  /** Draws every update, from the first that is stored. */
  async follow(): Promise<void> {
    this.draw();
    try {
      for await (const update of this.#link.updates()) this.#add(update);
    } catch (thrown) {
      this.#failure = RemudaError.from(thrown).toFailure();
      this.draw();
    }
  }

  #add({ item, index, payload, gap }: Update): void {
    this.#stored = item;
    if (gap) {
      const count = gap.last - gap.first + 1n;
      this.#missing += count;
      const data = { kind: "gap", first: String(gap.first), last: String(gap.last) };
      this.#rows.add(row("item", data, `${gap.first}–${gap.last}`, `${grouped(count)} updates never came`, badge("waiting", "gap")));
    }
    const data = { kind: "update", index: String(index) };
    this.#rows.add(row("item", data, `#${index}`, readable(payload), badge("verified", "signed by the author")));
    this.draw();
  }

  async #publish(text: string): Promise<void> {
    this.#sent = await this.#link.publish(new TextEncoder().encode(text));
    this.draw();
  }

  // --- drawing

  draw(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = null;
      void this.#drawNow();
    }, DRAW_MS);
  }

  async #drawNow(): Promise<void> {
    const { subscriber, publisher, owner, broker } = this.#link.sides;
    say(byTestId("where"), `node ${node} · broker ${broker} · database ${database}`);
    const { status, role } = subscriber;
    const standing = await subscriber.standing().catch(() => null);
    if (standing) this.#index = standing.index;
    this.#wasOpen ||= status.state === "open";
    const sender = publisher?.status;
    // A subscriber whose broker broke a rule is over, and so is a publisher that was offered what it does not derive.
    const failure = this.#failure ?? (sender?.state === "failed" ? sender.failure : null);
    const state = failure ? "failed" : status.state;
    chip("state", state, ...STATES[state]);
    drawStorage(status.storage);
    drawRole(role, this.#failure !== null);
    // Each stored item is one verified update. `status.verified` starts again with each visit.
    for (const id of ["verified", "stored"]) say(byTestId(id), grouped(standing?.lastItem ?? this.#stored));
    say(byTestId("missing"), grouped(this.#missing));
    const dropped = byTestId("dropped");
    dropped.dataset["replayed"] = String(status.replayedIndex);
    say(dropped, grouped(status.replayedIndex + status.unknownKind));
    byTestId("evidence").replaceChildren(
      facts([
        ["Author", digest(owner)],
        ["Topic", digest(topic)],
        ["Broker", digest(broker)],
        ["Claims seen", grouped(status.claims)],
      ]),
    );
    const where = byTestId("standing");
    where.dataset["index"] = String(this.#index ?? "");
    where.replaceChildren(
      facts([
        ["Last index", this.#index === null ? "–" : grouped(this.#index)],
        ["Updates", grouped(this.#stored)],
        ["Next of ours", sender ? [grouped(sender.nextIndex), element("small", {}, "durable before it is used")] : "–"],
        ["Sent last", this.#sent === null ? "–" : `#${this.#sent}`],
      ]),
    );
    where.dataset["sender"] = sender?.state ?? "";
    const held = this.#index === null ? "nothing stored" : `stays at index ${this.#index}`;
    drawFailure(failure, held, () => location.reload());
    const cause = this.#whyWaiting(status);
    const unsent = this.#link.unsent ? ` Keep it open: ${grouped(this.#link.unsent)} of your updates still wait to be sent.` : "";
    drawNotice(cause ? `${cause}. The page connects again by itself.${unsent}` : null);
  }

  #whyWaiting({ state, lastEnd }: SubscriberStatus): string | null {
    if (this.#link.isAway) return `${node} does not answer`;
    if (state !== "waiting" || !lastEnd) return null;
    // That code's advice is about a setup that has never worked.
    if (lastEnd.code === "close/abnormal" && this.#wasOpen) return `The connection to ${node} was lost`;
    return `${lastEnd.code}: ${lastEnd.meaning.replace(/\.$/, "")}`;
  }
}

/** The demo's author: a key of this browser, not one to keep anything of value with. */
function demoKey(): Uint8Array {
  const slot = `remuda-bps ${database}`;
  const kept = localStorage.getItem(slot);
  if (kept) return Uint8Array.from(kept.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  const key = crypto.getRandomValues(new Uint8Array(32));
  localStorage.setItem(slot, Array.from(key, (byte) => byte.toString(16).padStart(2, "0")).join(""));
  return key;
}

async function open(broker: string): Promise<Sides> {
  const endpoint = isDirect ? `${sockets}/bps/direct` : sockets;
  const common = { endpoint, allowLoopback: true, database, topic, ...(!isDirect && { broker }) };
  const followed = address.get("owner");
  const key = followed === null ? demoKey() : null;
  const owner = followed ?? (await ownerOf(key!));
  const subscriber = await openSubscriber({ ...common, owner });
  return { owner, broker, subscriber, publisher: key && (await openPublisher({ ...common, key })) };
}

async function findBroker(): Promise<string> {
  return (await json<{ broker: string }>(`${node}/demo/bps`)).broker;
}

async function main(): Promise<void> {
  const broker = await untilAnswered(findBroker, (thrown) => drawNotice(`${node} does not answer (${String(thrown)}); trying again.`));
  drawNotice(null);
  await new Page(new Link({ findBroker, open }, await open(broker))).follow();
}

main().catch((thrown: unknown) => drawFailedStart(RemudaError.from(thrown).toFailure()));
