/** What is outside of every browser and provider that is killed: it remembers what it was told, and finds what does not agree. */
import type { Home, Told, Traffic } from "./traffic.js";
import { live } from "./traffic.js";
import type { Provider } from "./provider.js";
import { servePackage } from "./package.js";

/** The name of a group, which its creator chooses. */
const GROUP = "88".repeat(32);

export class World {
  /** What was found wrong. */
  readonly wrong: string[] = [];
  /** What the database of the browser was seen to hold, item by item. */
  readonly items: (readonly [number, string | null])[] = [];
  readonly queued = new Set<string>();
  readonly durable = new Map<string, number>();
  readonly acknowledged = new Set<number>();
  /** What was handed out, and how often in all. */
  readonly leased = new Set<number>();
  leases = 0;
  /** How many items this life has read, and what it said at all. */
  read = 0;
  told = 0;
  #life = -1;
  #listens = false;
  #traffic: Traffic | null = null;
  #served: Awaited<ReturnType<typeof servePackage>> | null = null;
  #home: Home | null = null;

  constructor(private readonly provider: Provider) {}

  async open(): Promise<void> {
    this.#served = await servePackage(async (path, body) => {
      if (path === "/home") return { type: "application/json", text: JSON.stringify(await this.#homeOf(...(JSON.parse(body) as [string, string]))) };
      if (path.startsWith("/told/")) {
        // What a killed browser had sent still may arrive, and says nothing about the next.
        if (this.#listens && path === `/told/${this.#life}`) this.#hear(JSON.parse(body) as Told);
        return { type: "text/plain", text: "" };
      }
      if (path === "/live.js") return { type: "text/javascript", text: `(${live})(${JSON.stringify(this.#traffic)});` };
      if (path === "/page") return { type: "text/html", text: '<!doctype html><title>a life</title><script type="module" src="/live.js"></script>' };
      if (path === "/worker") return { type: "text/html", text: '<!doctype html><title>a life</title><script>new Worker("/live.js", { type: "module" })</script>' };
      return null;
    });
  }

  /** Begins another life, and gives its address. */
  begin(place: "page" | "worker", appends: number): string {
    this.#life += 1;
    this.#listens = true;
    this.#traffic = { life: this.#life, appends, world: this.#served!.url, group: GROUP };
    this.read = this.told = 0;
    return `${this.#served!.url}/${place}`;
  }

  /** What this life says from now on is not listened to. */
  silence(): void {
    this.#listens = false;
  }

  /**
   * Whether all that is known to be in an outbox has become a record that was read, and was handed out: whether it was also acknowledged, a
   * browser may have died before it said.
   */
  get isSettled(): boolean {
    const { records } = this;
    const texts = new Set(records.map(([, text]) => text));
    return this.read === this.items.length && [...this.queued].every((text) => texts.has(text)) && records.every(([sequence]) => this.leased.has(sequence));
  }

  /** The records that it appended, by sequence and text. */
  get records(): (readonly [number, string | null])[] {
    return this.items.filter(([sequence]) => sequence >= 0);
  }

  close(): Promise<void> {
    return this.#served!.close();
  }

  #hear(told: Told): void {
    this.told += 1;
    switch (told.what) {
      case "queued":
        this.queued.add(told.text);
        break;
      case "durable":
        this.durable.set(told.text, told.sequence);
        break;
      case "items":
        for (const [index, item] of told.items.entries()) {
          const place = told.first - 1 + index;
          const before = this.items[place];
          if (before && String(before) !== String(item)) this.wrong.push(`item ${place + 1} was ${before}, and is ${item} in life ${this.#life}`);
          this.items[place] = item;
          this.read = place + 1;
        }
        break;
      case "leased":
        this.leases += 1;
        this.leased.add(told.sequence);
        if (this.acknowledged.has(told.sequence)) this.wrong.push(`record ${told.sequence} was acknowledged, and came again in life ${this.#life}`);
        if (told.text === null) this.wrong.push(`record ${told.sequence} could not be read`);
        break;
      case "acknowledged":
        this.acknowledged.add(told.sequence);
        break;
      case "wiped":
        console.log(`The browser deleted a database before life ${this.#life}. Its dataLossMessage for ${told.message}`);
        break;
      case "failed":
        this.wrong.push(`life ${this.#life} failed: ${told.code}`);
    }
  }

  /** The grants of the first life are those of all: it is one holder. */
  async #homeOf(holderKey: string, hpkeKey: string): Promise<Home> {
    if (this.#home) return this.#home;
    const { url } = this.provider;
    type Info = { context: string; streamId: string; keyStreamId: string; rotationSeed: string; webSocket: string; endpoint: string; lanes: { id: string }[] };
    const info = (await (await fetch(`${url}/demo/info`)).json()) as Info;
    const grant = async (more: object) => {
      const headers = { "content-type": "application/json" };
      const answer = await fetch(`${url}/demo/grant`, { method: "POST", headers, body: JSON.stringify({ holderKey, ...more }) });
      return ((await answer.json()) as { grant: string }).grant;
    };
    this.#home = {
      node: url,
      context: info.context,
      streamId: info.streamId,
      endpoints: [info.webSocket, info.endpoint],
      lane: info.lanes[0]!.id,
      grant: await grant({ hpkeKey, verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN"] }),
      keyGrant: await grant({ stream: info.keyStreamId, verbs: ["APPEND", "REPLAY"] }),
      rotationSeed: info.rotationSeed,
    };
    return this.#home;
  }
}
