/** This browser's membership of a wiki. */
import { connect, holderKey, memberKey, type Remuda, RemudaError } from "remuda";
import { hex, randomHex } from "./bytes.js";
import { Remembered } from "./memory.js";
import { guestName } from "./people.js";
import type { Parameters } from "./route.js";
import { type Info, type Member, Service } from "./service.js";

export interface Visitor {
  name: string | null;
  invite?: { code: string; askName(title: string): Promise<string> };
}

/** Emits `change` when the member's name or the list of members changes. */
export class Membership extends EventTarget {
  isRemoved = false;

  private constructor(
    readonly info: Info,
    readonly service: Service,
    readonly remembered: Remembered,
    private readonly database: string,
    public me: Member,
  ) {
    super();
  }

  static exists({ node, database }: Parameters): boolean {
    return new Remembered(`${database} ${node}`).get("joined") !== null;
  }

  /** Needs the service only for a first visit or an invite. */
  static async open({ node, database }: Parameters, { name, invite }: Visitor): Promise<Membership> {
    const remembered = new Remembered(`${database} ${node}`);
    const info = await remembered.getOrLoad("wiki", () => new Service(node).info());
    // The token is stored before it is used, so a lost answer does not waste the invite.
    const token = info.kind === "team" ? await remembered.getOrLoad("token", async () => randomHex()) : undefined;
    const service = new Service(node, token);
    const [holder, member] = await Promise.all([holderKey(), memberKey()]);
    const keys = { holderKey: hex(holder.publicKey), hpkeKey: hex(member.publicKey) };
    let me = remembered.get("joined")?.member;
    if (me?.holderKey !== keys.holderKey || invite) {
      const chosen = me?.name || name || (await invite?.askName(info.title)) || guestName(holder.publicKey);
      me = await service.join({ name: chosen, ...keys }, invite?.code);
      remembered.set("joined", { member: me });
    }
    return new Membership(info, service, remembered, database, me);
  }

  get mayManageMembers(): boolean {
    return this.info.kind === "demo" || this.me.isOwner === true;
  }

  async connect(): Promise<Remuda> {
    const { node, token } = this.service;
    const [url, options] = [`${node}/app/access`, { database: this.database, ...(token && { token }) }];
    const remuda = await connect(url, options).catch((error: unknown) => {
      this.#noteRefusal(RemudaError.from(error).code);
      if (!this.isRemoved) throw error;
      // A removed member can still read and export what this browser stores.
      return connect(url, { ...options, offline: true }).catch(() => Promise.reject(error));
    });
    remuda.addEventListener("status", ({ detail }) => this.#noteRefusal(detail.halted?.code));
    return remuda;
  }

  #noteRefusal(code: string | undefined): void {
    if (this.isRemoved || code !== "client/access-denied") return;
    this.isRemoved = true;
    this.dispatchEvent(new Event("change"));
  }

  async rename(name: string): Promise<void> {
    this.me = await this.service.join({ name, holderKey: this.me.holderKey, hpkeKey: this.me.hpkeKey });
    this.remembered.set("joined", { member: this.me });
    this.dispatchEvent(new Event("change"));
  }

  async setAdmitted(member: Member, isAdmitted: boolean): Promise<void> {
    await (isAdmitted ? this.service.readmit(member) : this.service.remove(member.holderKey));
    this.dispatchEvent(new Event("change"));
  }
}
