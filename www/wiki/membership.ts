/** This browser's membership of a wiki. */
import { countUnsent, holderKey, memberKey, signOut } from "remuda";
import { hex, randomHex, unhex } from "./bytes.js";
import { deleteDraftKey, openDraftKey } from "./comments/draft-key.js";
import { CommentDrafts } from "./comments/drafts.js";
import { ReadComments } from "./comments/read-comments.js";
import { Directory } from "./directory.js";
import { Outbox } from "./files/outbox.js";
import { Remembered } from "./memory.js";
import { guestName } from "./people.js";
import type { Parameters } from "./route.js";
import {
  hasStatus,
  type Info,
  type Keys,
  type Member,
  type MoveInfo,
  Service,
  ServiceError,
  type Session,
  type SpaceInfo,
} from "./service.js";
import { SignOuts } from "./sign-outs.js";
import { LostSpaces } from "./spaces/lost-spaces.js";
import { Space } from "./spaces/space.js";
import { forgetInterruptedImports } from "./transfer/interruption.js";
import { noteFirstTrees } from "./tree-generation.js";

export interface Visitor {
  name: string | null;
  invite?: {
    code: string;
    askName(title: string): Promise<string>;
    /** Asks for the name in another member's browser. Resolves to null if that member is to stay signed in. */
    askToReplace(current: Membership): Promise<string | null>;
  };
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

const draftKeyName = ({ node, database }: Parameters): string => `${database} ${node} draft key`;

export async function applicant({ node, database }: Parameters): Promise<Applicant> {
  const remembered = new Remembered(`${database} ${node}`);
  const info = await remembered.getOrLoad("wiki", () => new Service(node).info());
  // The token is stored before it is used, so a lost answer does not waste the invite.
  const token = info.kind === "team" ? await remembered.getOrLoad("token", async () => randomHex()) : undefined;
  const [holder, member] = await Promise.all([holderKey(), memberKey()]);
  const keys = { holderKey: hex(holder.publicKey), hpkeKey: hex(member.publicKey) };
  return { info, service: new Service(node, token), remembered, keys };
}

/**
 * Emits `change` when this member, their spaces or the list of members change, and `readmitted` when lost access has returned.
 * A check-in emits `accepted`, or `unauthorized` if a sign-in would help.
 */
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
  readonly readComments: ReadComments;
  readonly lostSpaces: LostSpaces;
  /** The private spaces. One that the member has left stays until `forgetSpace`. */
  spaces: SpaceInfo[];
  deletedSpaces: string[] = [];
  #spacesDeletedBy: Record<string, string> = {};
  moves: MoveInfo[] = [];
  /** The present generation of each space's tree, once the server has named it. */
  trees: Record<string, number> = {};
  storagePercent: number | undefined;
  readonly #keys: Keys;
  #revision: string | undefined;
  #checkIns = 0;
  #lastAdopted = 0;

  private constructor(
    { info, service, remembered, keys }: Applicant,
    readonly parameters: Parameters,
    public me: Member,
    readonly draftKey: Uint8Array | null,
  ) {
    super();
    [this.info, this.service, this.remembered, this.#keys] = [info, service, remembered, keys];
    this.spaces = remembered.get("spaces") ?? [];
    this.outbox = new Outbox(parameters.database);
    this.drafts = new CommentDrafts(`${remembered.slot} draft `, draftKey);
    this.lostSpaces = new LostSpaces(remembered);
    this.readComments = new ReadComments(me.holderKey, remembered, service);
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
    const [browser, draftKey] = await Promise.all([applicant(parameters), openDraftKey(draftKeyName(parameters))]);
    const { info, service, remembered, keys } = browser;
    const me = remembered.get("joined")?.member;
    // A team server knows a browser by its token, and the demo by its key.
    const isKnown = me && (info.kind === "team" || me.holderKey === keys.holderKey);
    if (isKnown && !invite && !code && !answer) return new Membership(browser, parameters, me, draftKey);
    const join = async (): Promise<Session> => {
      if (answer) return service.finishSignIn(keys, answer);
      if (info.kind === "team" && !invite && !code) return service.session(remembered.get("receipt"));
      const chosen = me?.name || name || (await invite?.askName(info.title)) || guestName(unhex(keys.holderKey));
      return service.join({ name: chosen, ...keys }, invite?.code ?? code);
    };
    let session: Session;
    try {
      session = await join();
    } catch (error) {
      // The invite is valid, but the browser is a member's.
      if (!invite || !me || !hasStatus(error, 409)) throw error;
      const current = new Membership(browser, parameters, me, draftKey);
      const newName = await invite.askToReplace(current);
      if (newName === null) return current;
      await current.signOut();
      return Membership.open(parameters, { name: newName, invite });
    }
    const membership = new Membership(browser, parameters, session.member, draftKey);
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

  /** The space of all members comes first. */
  get allSpaces(): Space[] {
    return [new Space(this), ...this.spaces.map(({ id }) => new Space(this, id))];
  }

  /** The name of the person who deleted a space. Null if the space is not deleted. */
  deleterOf(space: string): string | null {
    return this.deletedSpaces.includes(space) ? this.directory.nameOfDeleter(this.#spacesDeletedBy[space]) : null;
  }

  forgetSpace(id: string): void {
    this.spaces = this.spaces.filter((space) => space.id !== id);
    this.remembered.set("spaces", this.spaces);
  }

  /** Loads the spaces and the moves if they have changed. Resolves to whether a team's server has answered. */
  async refresh(): Promise<boolean> {
    if (this.info.kind !== "team") return false;
    const [asked] = await Promise.allSettled([this.service.revision()]);
    if (asked.status === "fulfilled") return (asked.value === this.#revision && !this.refusal) || this.checkIn();
    return hasStatus(asked.reason, 401) && !this.refusal && this.checkIn();
  }

  /** Runs before each request for access. A restored server thus gets the receipt before it gives out keys. */
  async checkIn(): Promise<boolean> {
    const number = ++this.#checkIns;
    try {
      const session = await this.service.session(this.remembered.get("receipt"));
      // The spaces check in independently, so an older answer can arrive after a newer one.
      if (number < this.#lastAdopted) return true;
      this.#lastAdopted = number;
      if (session.receipt) this.remembered.set("receipt", session.receipt);
      this.#adopt(session);
      if (this.isRemoved && this.refusal) this.dispatchEvent(new Event("readmitted"));
      else this.refusal = null;
      this.dispatchEvent(new Event("accepted"));
      return true;
    } catch (error) {
      // The request for access follows, and reports any other failure of the service.
      if (!(error instanceof ServiceError)) throw error;
      if (hasStatus(error, 401, 403)) this.refusal = error.message;
      if (hasStatus(error, 401)) {
        this.noteRefusal("client/access-denied");
        this.dispatchEvent(new Event("unauthorized"));
      }
      return false;
    }
  }

  #adopt(session: Session): void {
    const { member, device, members, info, spaces = [], moves = [], trees = {}, storagePercent, revision } = session;
    noteFirstTrees(this, session);
    this.me = member;
    this.remembered.set("joined", { member, ...(device && { device }) });
    if (info) this.info = this.remembered.set("wiki", info);
    if (members) this.directory.adopt(members);
    if (revision === this.#revision) return;
    const left = this.spaces.filter(({ id }) => !spaces.some((space) => space.id === id));
    this.spaces = [...spaces, ...left.map((space) => ({ ...space, role: null, members: {}, mayManage: false }))];
    this.deletedSpaces = session.deletedSpaces ?? [];
    this.#spacesDeletedBy = session.spacesDeletedBy ?? {};
    this.moves = moves;
    this.trees = trees;
    this.storagePercent = storagePercent;
    this.#revision = revision;
    if (this.spaces.length > 0) this.remembered.set("spaces", this.spaces);
    this.dispatchEvent(new Event("change"));
  }

  noteRefusal(code: string | undefined): void {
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
      await Promise.allSettled([this.info.kind === "team" ? this.checkIn() : this.directory.load()]);
    }
  }

  /** The edits and files that signing out would delete. */
  async countUnsent(): Promise<{ hasEdits: boolean; files: number }> {
    const { appends, documents, files } = await countUnsent("default", { database: this.parameters.database });
    return { hasEdits: appends + documents > 0, files: files + (await this.outbox.list()).length };
  }

  /** Deletes the wiki from this device. The server revokes the device as soon as it can be reached. */
  async signOut(): Promise<void> {
    const signOuts = new SignOuts(this.parameters);
    if (this.service.token) await signOuts.add(this.service.token);
    void signOuts.send();
    await signOut("default", { database: this.parameters.database });
    await this.outbox.clear();
    for (const space of this.allSpaces) await space.forget();
    await forgetInterruptedImports(this.parameters.database);
    this.drafts.clear();
    this.lostSpaces.clear();
    await deleteDraftKey(draftKeyName(this.parameters));
    this.remembered.delete("joined", "token", "members", "receipt", "spaces", "conflict", "read", "verified");
  }
}
