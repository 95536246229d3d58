/** This browser's membership of a wiki. */
import { connect, countUnsent, holderKey, memberKey, type Remuda, RemudaError, signOut } from "remuda";
import { hex, randomHex, unhex } from "./bytes.js";
import { CommentDrafts } from "./comments/drafts.js";
import { Directory } from "./directory.js";
import { Outbox } from "./files/outbox.js";
import { Remembered } from "./memory.js";
import { deletePageIndex } from "./page-index.js";
import { guestName } from "./people.js";
import type { Parameters } from "./route.js";
import { hasStatus, type Info, type Keys, type Member, Service, ServiceError, type Session } from "./service.js";
import { forgetInterruptedImports } from "./transfer/interruption.js";

export interface Visitor {
  name: string | null;
  invite?: { code: string; askName(title: string): Promise<string> };
  /** The code of a device link, or a recovery code. */
  code?: string;
  /** The query with which the identity provider sent the browser back. */
  answer?: string;
}

/** What a browser needs to ask for admission. */
export interface Applicant {
  info: Info;
  service: Service;
  remembered: Remembered;
  keys: Keys;
}

export async function applicant({ node, database }: Parameters): Promise<Applicant> {
  const remembered = new Remembered(`${database} ${node}`);
  const info = await remembered.getOrLoad("wiki", () => new Service(node).info());
  // The token is stored before it is used, so a lost answer does not waste the invite.
  const token = info.kind === "team" ? await remembered.getOrLoad("token", async () => randomHex()) : undefined;
  const [holder, member] = await Promise.all([holderKey(), memberKey()]);
  const keys = { holderKey: hex(holder.publicKey), hpkeKey: hex(member.publicKey) };
  return { info, service: new Service(node, token), remembered, keys };
}

/** Emits `change` when this member or the list of members changes, and `readmitted` when lost access has returned. */
export class Membership extends EventTarget {
  /** Whether the wiki refuses this browser. */
  isRemoved = false;
  /** The service's reason for that. */
  refusal: string | null = null;
  info: Info;
  readonly service: Service;
  readonly remembered: Remembered;
  readonly directory: Directory;
  readonly outbox: Outbox;
  readonly drafts: CommentDrafts;
  readonly #keys: Keys;

  private constructor(
    { info, service, remembered, keys }: Applicant,
    readonly parameters: Parameters,
    public me: Member,
  ) {
    super();
    [this.info, this.service, this.remembered, this.#keys] = [info, service, remembered, keys];
    this.outbox = new Outbox(parameters.database);
    this.drafts = new CommentDrafts(`${remembered.slot} draft `);
    this.directory = new Directory(service, remembered);
    this.directory.addEventListener("change", () => {
      this.me = this.directory.members.find(({ holderKey }) => holderKey === this.me.holderKey) ?? this.me;
      remembered.set("joined", { ...remembered.get("joined"), member: this.me });
      this.dispatchEvent(new Event("change"));
    });
  }

  static exists({ node, database }: Parameters): boolean {
    return new Remembered(`${database} ${node}`).get("joined") !== null;
  }

  /** Needs the service only for a first visit, a link or a sign-in. */
  static async open(parameters: Parameters, { name, invite, code, answer }: Visitor): Promise<Membership> {
    const browser = await applicant(parameters);
    const { info, service, remembered, keys } = browser;
    const me = remembered.get("joined")?.member;
    // A team server knows a browser by its token, and the demo by its key.
    const isKnown = me && (info.kind === "team" || me.holderKey === keys.holderKey);
    if (isKnown && !invite && !code && !answer) return new Membership(browser, parameters, me);
    const join = async (): Promise<Session> => {
      if (answer) return service.finishSignIn(keys, answer);
      if (info.kind === "team" && !invite && !code) return service.session(remembered.get("receipt"));
      const chosen = me?.name || name || (await invite?.askName(info.title)) || guestName(unhex(keys.holderKey));
      return service.join({ name: chosen, ...keys }, invite?.code ?? code);
    };
    const session = await join();
    const membership = new Membership(browser, parameters, session.member);
    membership.#adopt(session);
    return membership;
  }

  /** The id of this browser among its person's devices. */
  get device(): string {
    return this.remembered.get("joined")?.device ?? this.me.holderKey;
  }

  get mayManageMembers(): boolean {
    return this.info.kind === "demo" || this.me.isOwner === true;
  }

  /** The provider enforces it. The page only avoids edits that would be refused. */
  get mayWrite(): boolean {
    return !this.isRemoved && this.me.role !== "reader";
  }

  async connect(): Promise<Remuda> {
    const { node, token } = this.service;
    const checkedToken = (): Promise<string | undefined> => this.#checkIn().then(() => token);
    const url = `${node}/app/access`;
    const options = { database: this.parameters.database, ...(token && { token: checkedToken }) };
    const remuda = await connect(url, options).catch((error: unknown) => {
      this.#noteRefusal(RemudaError.from(error).code);
      if (!this.isRemoved) throw error;
      // A removed member can still read and export what this browser stores.
      return connect(url, { ...options, offline: true }).catch(() => Promise.reject(error));
    });
    remuda.addEventListener("status", ({ detail }) => this.#noteRefusal(detail.halted?.code));
    return remuda;
  }

  /** Runs before each request for access. A restored server thus gets the receipt before it gives out keys. */
  async #checkIn(): Promise<void> {
    try {
      const session = await this.service.session(this.remembered.get("receipt"));
      if (session.receipt) this.remembered.set("receipt", session.receipt);
      this.#adopt(session);
      if (this.isRemoved && this.refusal) this.dispatchEvent(new Event("readmitted"));
      else this.refusal = null;
    } catch (error) {
      // The request for access follows, and reports any other failure of the service.
      if (!(error instanceof ServiceError)) throw error;
      if (hasStatus(error, 401, 403)) this.refusal = error.message;
      if (hasStatus(error, 401)) this.#noteRefusal("client/access-denied");
    }
  }

  #adopt({ member, device, members, info }: Session): void {
    this.me = member;
    this.remembered.set("joined", { member, ...(device && { device }) });
    if (info) this.info = this.remembered.set("wiki", info);
    if (members) this.directory.adopt(members);
  }

  #noteRefusal(code: string | undefined): void {
    if (this.isRemoved || code !== "client/access-denied") return;
    this.isRemoved = true;
    this.dispatchEvent(new Event("change"));
  }

  async rename(name: string): Promise<void> {
    await this.change(async (service) => this.#adopt(await service.join({ name, ...this.#keys })));
  }

  /** Makes a change at the service, and loads the list of members. A change can be stored although it has failed. */
  async change<T>(run: (service: Service) => Promise<T>): Promise<T> {
    try {
      return await run(this.service);
    } finally {
      await Promise.allSettled([this.info.kind === "team" ? this.#checkIn() : this.directory.load()]);
    }
  }

  /** The edits and files that signing out would delete. */
  async countUnsent(): Promise<{ hasEdits: boolean; files: number }> {
    const { appends, documents, files } = await countUnsent("default", { database: this.parameters.database });
    return { hasEdits: appends + documents > 0, files: files + (await this.outbox.list()).length };
  }

  /** Revokes this device if it still has access, and deletes the wiki from it. */
  async signOut(): Promise<void> {
    await this.service.revokeDevice(this.device).catch((error: unknown) => {
      if (!hasStatus(error, 401, 403)) throw error;
    });
    await signOut("default", { database: this.parameters.database });
    await this.outbox.clear();
    await deletePageIndex(this.parameters.database);
    await forgetInterruptedImports(this.parameters.database);
    this.drafts.clear();
    this.remembered.delete("joined", "token", "members", "receipt", "images", "unsent", "conflict");
  }
}
