/** Members of the development provider's own stream. They pass grants and keys to `connect`, without an access endpoint. */
import type { ConnectOptions, Remuda } from "remuda";
import type { ProviderOptions, Room } from "remuda/yjs";
import { expect } from "vitest";
import { errorsOf } from "./author-and-reader.js";
import type { Tab } from "./device.js";
import { storedText } from "./stored-text.js";
import { openDocument, type Page } from "./team.js";
import type { World } from "./world.js";

export interface MemberOptions {
  /** Fields of the request to `/demo/grant`. */
  grant?: object;
  scheme?: "ws" | "http";
}

export const READ_ONLY: MemberOptions = { grant: { verbs: ["CONSUME", "REPLAY"] } };
const VERBS = ["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"];
/** RFC 8410: the header of an Ed25519 seed. */
const PKCS8 = "302e020100300506032b657004220420";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const unhex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "hex"));
const post = (body: object): RequestInit => ({
  method: "POST",
  headers: { "content-type": "application/json" },
  body: JSON.stringify(body),
});

/** `flags` go to the provider. */
export function startDemoTeam(world: World, ...flags: string[]) {
  const provider = world.provider(["--control", ...flags]);
  const control = async (route: string, body: object): Promise<void> => {
    const response = await provider.fetch(new Request(`${provider.url}/demo/control/${route}`, post(body)));
    expect([response.status, await response.text()]).toEqual([204, ""]);
  };
  return {
    provider,
    control,
    /** Each member has a device of its own. */
    join: (options: MemberOptions = {}): Member => new Member(world, provider.url, world.device().open(), options),
    /** Deletes every record and all document history, as their retention would. */
    expire: (): Promise<void> => world.sleep(1).then(() => control("collect", { keepMs: 0 })),
  };
}

/** One tab of a member, across its reloads. It stores its grants, so that it also starts offline. */
export class Member {
  /** The document that was opened last. */
  page: Page;
  /** The codes of all `connection-error` events since the tab was loaded. */
  errors: string[] = [];
  #connection: Promise<Remuda> | undefined;

  constructor(
    private readonly world: World,
    private readonly node: string,
    public tab: Tab,
    private readonly options: MemberOptions,
  ) {}

  /** The page's client. If it accuses the provider, the test fails. */
  connection(): Promise<Remuda> {
    this.#connection ??= this.connect().then((remuda) => {
      remuda.addEventListener("failure", ({ detail: { failure } }) => {
        if (/^(verify|evidence)\//.test(failure.code))
          throw new Error(`An honest provider is accused: ${failure.code}`);
      });
      return remuda;
    });
    return this.#connection;
  }

  /** Opens a further client. */
  async connect(more: Partial<ConnectOptions> = {}): Promise<Remuda> {
    const { connect, holderKey, memberKey } = this.tab.imports.remuda;
    const [holder, { context, streamId, keyStreamId }] = await Promise.all([holderKey(), this.#ask("/demo/info")]);
    const member = keyStreamId ? await memberKey() : null;
    const granted = async (request: object) => {
      const get = async (isFresh = true): Promise<Uint8Array> =>
        unhex((await this.#ask("/demo/grant", { holderKey: hex(holder.publicKey), ...request }, isFresh)).grant);
      return { grant: await get(false), renewGrant: get };
    };
    return connect({
      ...{ node: this.node, context, streamId, signer: holder.privateKey, allowLoopback: true },
      endpoint: `${this.node.replace("http", this.options.scheme ?? "ws")}/cbqs`,
      ...(await granted({ verbs: VERBS, ...this.options.grant, ...(member && { hpkeKey: hex(member.publicKey) }) })),
      ...(member && {
        keyStream: { memberKey: member, ...(await granted({ stream: keyStreamId, verbs: ["APPEND", "REPLAY"] })) },
      }),
      ...more,
    });
  }

  open(room: Room = "page", options?: ProviderOptions): Page {
    this.page = openDocument(this.tab.imports, this.connection(), room, options);
    errorsOf(this.page, this.errors);
    return this.page;
  }

  /** Opens a document, and returns its text at the moment at which it is synced. */
  async sync(room = "page"): Promise<string> {
    const page = this.open(room);
    await page.whenSynced;
    return page.text;
  }

  /** The new page connects only when it is used. */
  async reload(): Promise<void> {
    this.tab = await this.tab.reload();
    [this.#connection, this.page, this.errors] = [undefined, undefined, []];
  }

  /** Reloads the page, and returns the stored text of a document. */
  async reopen(room = "page"): Promise<string> {
    await this.reload();
    await this.open(room).whenLoaded;
    return this.page.text;
  }

  newTab(): Member {
    return new Member(this.world, this.node, this.tab.device.open(), this.options);
  }

  sees(text: string): Promise<void> {
    return this.world.eventually(() => expect(this.page.text).toBe(text));
  }

  get isOffline(): boolean {
    return !this.tab.device.link.reaches(this.node);
  }

  /** The page is not told of the cut. It gets an `online` event afterwards. */
  offline(isOffline = true): void {
    if (isOffline) this.tab.device.link.cut();
    else this.tab.device.setOnline(true);
  }

  async lane(room = "page"): Promise<string> {
    return (await this.tab.imports.yjs.lanesOf(await this.connection(), room)).document;
  }

  /** A document's snapshot file, as the provider has it. */
  async snapshot(room = "page"): Promise<Uint8Array | null> {
    return this.tab.imports.yjs.httpSnapshotStore(await this.connection()).get(await this.lane(room));
  }

  stored(): Promise<string> {
    return storedText(this.tab);
  }

  async memberKey(): Promise<Uint8Array> {
    return (await this.tab.imports.remuda.memberKey()).publicKey;
  }

  /** As the stream's owner, gives the data key of a generation to these members. */
  async publishKeys(generation: number, recipients: Uint8Array[]): Promise<void> {
    const seed = unhex(PKCS8 + (await this.#ask("/demo/info")).rotationSeed);
    const batch = {
      generation: BigInt(generation),
      recipients,
      dataKey: new Uint8Array(32).fill(generation + 1),
      rotationKey: await this.tab.realm.scope.crypto.subtle.importKey("pkcs8", seed, "Ed25519", false, ["sign"]),
    };
    const remuda = await this.connection();
    const isEarly = (error: { code: string }): unknown =>
      /membership-unknown|not-started/.test(error.code) ? false : Promise.reject(error);
    while (!(remuda.status.connection === "open" && (await remuda.publishKeyBatch(batch).catch(isEarly))))
      await new Promise((resolve) => this.tab.realm.scope.setTimeout(resolve, 50));
  }

  async #ask(path: string, body?: object, isFresh = false): Promise<Record<string, string>> {
    const { fetch, localStorage } = this.tab.realm.scope;
    const key = path + JSON.stringify(body);
    if (isFresh || !localStorage[key])
      localStorage[key] = JSON.stringify(await (await fetch(this.node + path, body && post(body))).json());
    return JSON.parse(localStorage[key]);
  }
}
