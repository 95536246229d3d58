/** This member's access to one space. Each space is a stream with its own key. */
import { connect, type Remuda, RemudaError } from "remuda";
import { SpareCopies } from "../files/spare-copies.js";
import type { Membership } from "../membership.js";
import { Remembered } from "../memory.js";
import { deletePageIndex } from "../page-index.js";
import { HOME, pathOfSpace, type SpaceInfo } from "../service.js";

export class Space {
  readonly isPrivate: boolean;
  readonly remembered: Remembered;
  /** The start of the names under which the wiki stores its own data of the space. */
  readonly storageName: string;
  readonly accessUrl: string;
  readonly spares: SpareCopies;

  constructor(
    private readonly membership: Membership,
    readonly id: string = HOME,
  ) {
    const { remembered, parameters, service } = membership;
    this.isPrivate = id !== HOME;
    this.remembered = this.isPrivate ? new Remembered(`${remembered.slot} ${id}`) : remembered;
    this.storageName = this.isPrivate ? `${parameters.database}-${id}` : parameters.database;
    this.accessUrl = `${service.node}/app/${pathOfSpace(id)}access`;
    this.spares = new SpareCopies(this.storageName, this.remembered, membership.draftKey);
  }

  /** Undefined for the space of all members. */
  get info(): SpaceInfo | undefined {
    return this.membership.spaces.find(({ id }) => id === this.id);
  }

  get name(): string {
    return this.isPrivate ? (this.info?.name ?? "") : this.membership.info.title;
  }

  /** Whether this member has left the space, or was taken out of it. */
  get hasLeft(): boolean {
    return this.isPrivate && !this.info?.role;
  }

  get isReader(): boolean {
    return (this.info ?? this.membership.me).role === "reader";
  }

  /** Whether this member may delete its pages and files for good. */
  get mayDelete(): boolean {
    const { isRemoved, me } = this.membership;
    return !isRemoved && (this.isPrivate ? this.info?.mayManage : me.role === "owner") === true;
  }

  /** The provider enforces it. The page only avoids edits that would be refused. */
  get mayWrite(): boolean {
    return !this.membership.isRemoved && !this.hasLeft && !this.isReader;
  }

  /** Names the people who can read the space, as the subject of a sentence. */
  get readers(): string {
    if (!this.isPrivate) return "Every member of this wiki";
    const names = Object.keys(this.info?.members ?? {}).map((id) => this.membership.directory.nameBy(id));
    return `The members of ${this.name}${names.length > 0 ? ` (${names.join(", ")})` : ""}`;
  }

  async connect(): Promise<Remuda> {
    const { membership, accessUrl } = this;
    const { token } = membership.service;
    const checkedToken = (): Promise<string | undefined> => membership.checkIn().then(() => token);
    // A browser is the device of one member, so all its changes are theirs.
    const onDisputed = (): boolean => true;
    // Late edits must outlast the erasure of a moved page, so that they can follow it.
    const stored = { database: membership.parameters.database, keepUnsentEdits: true };
    const options = { ...stored, onDisputed, ...(token && { token: checkedToken }) };
    const remuda = await connect(accessUrl, options).catch((error: unknown) => {
      const { code } = RemudaError.from(error);
      this.#noteRefusal(code);
      if (code !== "client/access-denied" && !membership.isRemoved) throw error;
      // A removed member can still read and export what this browser stores.
      return connect(accessUrl, { ...options, offline: true }).catch(() => Promise.reject(error));
    });
    remuda.addEventListener("status", ({ detail }) => this.#noteRefusal(detail.halted?.code));
    return remuda;
  }

  /** Deletes the search index and the wiki's notes. The package keeps its encrypted copy until the sign-out. */
  async forget(): Promise<void> {
    await deletePageIndex(this.storageName);
    await this.spares.clear();
    this.remembered.delete("images", "unsent", "renamed", "late", "settled", "addresses", "hasUnsent");
  }

  /** A private space's refusal concerns the whole wiki only if the server has refused the session too. */
  #noteRefusal(code: string | undefined): void {
    if (!this.isPrivate || this.membership.refusal) this.membership.noteRefusal(code);
  }
}
