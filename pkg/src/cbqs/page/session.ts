/** A client's user, grant, keys and tables. Features read them here, and keep no copy. */

import type * as Glue from "../../../generated/client/remuda_client.js";
import { openVault, vaultName } from "../../keys/member-vault.js";
import { type Table, UserStore } from "../../keys/user-store.js";
import { Sessions, type UserSession } from "../../runtime/sign-out/sessions.js";
import type { CertificateSource } from "../author-types.js";
import type { EraseAnswer, EraseRequest, Eraser, FileErasure } from "../erasure-types.js";
import type { Lineage } from "../messages/position.js";
import type { WorkerOptions } from "../options.js";
import type { ConnectOptions, DataKey, OwnerFacts } from "../types.js";
import type { ChainReader } from "./chain-reader.js";
import type { Numbering } from "./numbering.js";
import type { Remuda } from "./remuda.js";

/** The changes of a page that does not know who is signed in. No tab sends them before the endpoint has confirmed the user. */
export interface Hold {
  /** Marks this page's rows. */
  readonly page: string;
  /** True until the endpoint has confirmed the user. */
  isActive: boolean;
  /** The ids of the rows that this page has written. */
  readonly rows: Set<string>;
  /** The pages whose held edits this page shows. */
  readonly shown: Set<string>;
  /** The pages whose held appends this page has listed. */
  readonly listed: Set<string>;
  /** The pages whose held edits are set aside, and are not shown. */
  readonly hidden: readonly string[];
  /** The writes of held changes that have not ended. */
  readonly writes: Set<Promise<unknown>>;
  /** Stores what must be known about the next change. */
  beforeChange?: (() => Promise<void>) | undefined;
}

/** Makes a confirmation wait for the write of a held change. A copy of an earlier change is not new. */
export async function whileHeld<T>(hold: Hold | undefined, writing: Promise<T>, isNew = true): Promise<T> {
  const written = Promise.all([writing, isNew && hold?.isActive && hold.beforeChange?.()]);
  hold?.writes.add(written);
  const [result] = await written.finally(() => hold?.writes.delete(written));
  return result;
}

export function newHold(hidden: readonly string[] = []): Hold {
  return {
    page: crypto.randomUUID(),
    isActive: true,
    hidden,
    rows: new Set(),
    shown: new Set(),
    listed: new Set(),
    writes: new Set(),
  };
}

/** Changes that were set aside, because nobody knows who made them. */
export interface Changes {
  sinceMs: number;
  appends: number;
  documents: number;
}

type PageModule = Pick<typeof Glue, "InboxRules">;

/** The parts that `connect(url)` or the owner adds to an open client. */
interface Extensions {
  /** Signs payloads and gives certificates, on a stream with authors. */
  authors?: { source: CertificateSource };
  /** Takes the grant and keys that other tabs have stored. It runs before each later worker starts. */
  refresh?: () => Promise<void>;
  /** Whether the access endpoint admits this tab now. It is asked when the leader's renewal fails. */
  canRenew?: () => Promise<boolean>;
  /** The replaced streams that this device has data of. */
  formers?: readonly {
    streamId: string;
    redirection: unknown;
    /** No page held work of it when this client started. */
    isDrained: boolean | undefined;
    open(): Promise<Remuda>;
    /** The lane that has replaced one of its lanes, if that is known. */
    successorOf(lane: string): Promise<string | undefined>;
  }[];
  /** On a successor stream: takes over the edits that a tab on an earlier stream has stored. */
  carryEdits?: () => Promise<void>;
  /** Asks the owner to erase a stored file. */
  eraseFile?: (hash: string) => Promise<FileErasure>;
  /** Asks the access endpoint once, for the client's own user. */
  askOwner?: (fields: {
    erase?: EraseRequest;
  }) => Promise<{ erasure?: EraseAnswer | undefined; signedInAtMs?: number }>;
  /** Applies the provider's list of orders, which must have `count` or more. It tries until it succeeds or the client ends. */
  applyOrders?: (count: number) => Promise<unknown>;
  /** Loads the code that asks the owner to erase a message. */
  loadEraser?: () => Promise<Eraser>;
  /** Instantiates the client's WebAssembly in the page, for rules that the page calls itself. */
  loadPageModule?: () => Promise<PageModule>;
  /** The option of `connect(url)`. */
  keepsUnsentEdits?: boolean;
  /** On a successor stream: the nonce of the copy of the lane that a nonce had before. `isLookup` is set for `laneId`. */
  laneNonce?: (nonce: string, isLookup: boolean) => Promise<string>;
  /** On a successor stream: where a record was first appended. */
  originOf?: Lineage["originOf"];
  currentForm?: Lineage["currentForm"];
  placeOf?: Lineage["placeOf"];
  streams?: Lineage["streams"];
  /** On a successor stream: the owner's `Redirection`. */
  redirection?: object | undefined;
  /** The ids of the streams that this one has replaced. */
  predecessors?: readonly string[];
  /** Whether the access endpoint has named a stream of another tenant on this device. */
  hasOtherTenant?: boolean;
  /** On a successor stream that this device has followed: the item numbers that applications see. */
  numbering?: Numbering;
}

export class Session {
  /** Whose documents and files these are. */
  readonly user: string;
  /** The name of the holder and member keys. */
  readonly keyName: string;
  readonly database: string;
  readonly store: UserStore;
  /** The stored session, which a sign-out ends. */
  readonly stored: UserSession;
  readonly context: string;
  readonly streamId: string;
  readonly nodes: string[];
  readonly readChain: ChainReader | undefined;
  readonly renewsGrant: boolean;
  readonly followsKeyStream: boolean;
  hold: Hold | undefined;
  /** The lanes of documents that have edits which are set aside. */
  readonly disputedLanes: Set<string> = new Set();
  /** The ids of the messages whose erasure the user has asked for. Lists leave them out. */
  readonly erasing: Set<string> = new Set();
  /** Asks the user whether changes are theirs. Undefined unless an access endpoint has named the user. */
  readonly askUser: ((changes: Changes) => unknown) | undefined;
  /** When the access endpoint named the user at the start. Undefined without an endpoint. */
  readonly answeredAtMs: number | undefined;
  /** Nothing has shown another sign-in from then until `answeredAtMs`. Undefined if the user is not confirmed. */
  readonly signedInAtMs: number | undefined;
  readonly #extensions: Extensions = {};
  /** Differs from `store` if this client's records are stored apart from the user's others. */
  readonly #records: UserStore;

  /** `options` is the one copy of the grant and keys. Each worker opens with it. */
  constructor(
    private readonly options: WorkerOptions,
    user: string,
    private readonly given: ConnectOptions,
    private readonly onKey: (generation: bigint) => void,
  ) {
    this.user = user;
    this.keyName = options.keyName ?? user;
    this.database = options.database;
    const session = (given.sessions ?? new Sessions(options, given.profile)).of(user);
    this.stored = session;
    this.store = new UserStore({ ...options, user, session }, given.profile);
    this.#records = new UserStore({ ...options, session }, given.profile);
    this.context = options.context;
    this.streamId = options.streamId;
    this.nodes = options.nodes;
    this.readChain = given.readChain;
    this.renewsGrant = options.renewsGrant;
    this.followsKeyStream = options.keyStream !== null;
    this.hold = given.hold;
    this.askUser = given.askUser;
    this.answeredAtMs = given.answeredAtMs;
    this.signedInAtMs = given.signedInAtMs;
  }

  extend(extensions: Extensions): void {
    Object.assign(this.#extensions, extensions);
  }

  /** Later workers check authors from their start. */
  setAuthors(authors: Required<Extensions>["authors"]): void {
    this.options.hasAuthors = true;
    this.extend({ authors });
  }

  get authors(): Extensions["authors"] {
    return this.#extensions.authors;
  }

  get refresh(): Extensions["refresh"] {
    return this.#extensions.refresh;
  }

  get canRenew(): Extensions["canRenew"] {
    return this.#extensions.canRenew;
  }

  get formers(): Extensions["formers"] {
    return this.#extensions.formers;
  }

  get carryEdits(): Extensions["carryEdits"] {
    return this.#extensions.carryEdits;
  }

  get eraseFile(): Extensions["eraseFile"] {
    return this.#extensions.eraseFile;
  }

  get askOwner(): Extensions["askOwner"] {
    return this.#extensions.askOwner;
  }

  get loadEraser(): Extensions["loadEraser"] {
    return this.#extensions.loadEraser;
  }

  /** `connect` sets it for every client. */
  get loadPageModule(): () => Promise<PageModule> {
    return this.#extensions.loadPageModule as () => Promise<PageModule>;
  }

  get applyOrders(): Extensions["applyOrders"] {
    return this.#extensions.applyOrders;
  }

  get keepsUnsentEdits(): Extensions["keepsUnsentEdits"] {
    return this.#extensions.keepsUnsentEdits;
  }

  get laneNonce(): Extensions["laneNonce"] {
    return this.#extensions.laneNonce;
  }

  get numbering(): Extensions["numbering"] {
    return this.#extensions.numbering;
  }

  get streams(): Extensions["streams"] {
    return this.#extensions.streams;
  }

  get originOf(): Extensions["originOf"] {
    return this.#extensions.originOf;
  }

  get currentForm(): Extensions["currentForm"] {
    return this.#extensions.currentForm;
  }

  get placeOf(): Extensions["placeOf"] {
    return this.#extensions.placeOf;
  }

  get redirection(): Extensions["redirection"] {
    return this.#extensions.redirection;
  }

  get predecessors(): readonly string[] {
    return this.#extensions.predecessors ?? [];
  }

  get hasOtherTenant(): Extensions["hasOtherTenant"] {
    return this.#extensions.hasOtherTenant;
  }

  get facts(): OwnerFacts | undefined {
    return this.options.facts;
  }

  set facts(facts: OwnerFacts | undefined) {
    this.options.facts = facts;
  }

  /** The key that signs erasure orders. */
  get authority(): string | undefined {
    return this.options.authority ?? undefined;
  }

  get grant(): Uint8Array {
    return this.options.grant;
  }

  set grant(grant: Uint8Array) {
    this.options.grant = grant;
  }

  /** Whether the next worker waits for another grant, because a 401 has paused the client. */
  setSuspended(isSuspended: boolean): void {
    this.options.isSuspended = isSuspended;
  }

  /** The keys that the endpoint, the application or another tab gave. Null on a stream that was opened without any. */
  get dataKeys(): readonly DataKey[] | null {
    return this.options.dataKeys;
  }

  get isEncrypted(): boolean {
    return this.dataKeys !== null || this.followsKeyStream;
  }

  /** Whether `sign` answers without the application or the endpoint. */
  get hasKey(): boolean {
    return this.options.key !== null;
  }

  /** Signs with the grant's holder key. */
  async sign(digest: Uint8Array): Promise<Uint8Array> {
    const { signer } = this.given;
    if (typeof signer === "function") return signer(new Uint8Array(digest));
    return new Uint8Array(await crypto.subtle.sign("Ed25519", this.options.key ?? signer, new Uint8Array(digest)));
  }

  /** This user's rows of one kind about a stream. */
  table(
    kind: "lane" | "author" | "items" | "evidence" | "provider" | "erasures" | "inbox",
    streamId: string = this.streamId,
  ): Table {
    return this.#records.table(`${kind}:${streamId}:`);
  }

  /** Deletes this user's tables and vaults of the stream. */
  async deleteTables(): Promise<void> {
    const rows = this.#records.table();
    for (const name of await rows.names()) if (name.includes(`:${this.streamId}`)) await rows.delete(name);
    if (this.options.mayAdopt) await this.store.deleteVault(vaultName(this.options, true));
  }

  hasDataKey(generation: bigint): boolean {
    return this.dataKeys?.some((key) => BigInt(key.generation) === generation) ?? false;
  }

  addDataKey(dataKey: DataKey): void {
    if (this.hasDataKey(dataKey.generation)) return;
    this.options.dataKeys = [...(this.dataKeys ?? []), dataKey];
    // The key stream announces its keys itself.
    if (!this.followsKeyStream) this.onKey(dataKey.generation);
  }

  /** The contents of the vaults in which the worker stores keys from the key stream. The caller erases them. */
  async vaults(): Promise<Uint8Array[]> {
    const { options, store } = this;
    if (!this.followsKeyStream) return [];
    const load = (isAdopted: boolean): Promise<Uint8Array | null> =>
      store.use(async (keys) => (await openVault(vaultName(options, isAdopted), async () => keys)).load());
    return (await Promise.all([load(false), options.mayAdopt ? load(true) : null])).filter((it) => it !== null);
  }
}
