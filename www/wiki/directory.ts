/** The wiki's members as this browser last saw them, so that names also appear offline. */
import type { Remembered } from "./memory.js";
import type { Member, Service } from "./service.js";

/** Releases through 0.8.0 did not store who made a deletion. */
export const UNKNOWN_DELETER = "A member";

const folded = (name: string): string =>
  name
    .normalize("NFKC")
    .replace(/[\s\p{Cf}]/gu, "")
    .toLowerCase();

/** Emits `change` when the list differs. */
export class Directory extends EventTarget {
  #members: Member[];
  readonly #asked = new Set<string>();

  constructor(
    private readonly service: Pick<Service, "members">,
    private readonly remembered: Pick<Remembered, "get" | "set">,
  ) {
    super();
    this.#members = remembered.get("members") ?? [];
  }

  /** In the order of joining, removed members included. */
  get members(): readonly Member[] {
    return this.#members;
  }

  async load(): Promise<readonly Member[]> {
    this.adopt(await this.service.members());
    return this.#members;
  }

  adopt(members: Member[]): void {
    if (JSON.stringify(members) === JSON.stringify(this.#members)) return;
    this.#members = this.remembered.set("members", members);
    this.dispatchEvent(new Event("change"));
  }

  /** The person who has this user of the stream as a device. An unknown user makes it load the list again. */
  personOf(user: string): Member | null {
    const found = this.#members.find(({ users }) => users?.includes(user));
    if (found || this.#asked.has(user)) return found ?? null;
    this.#asked.add(user);
    this.load().catch(() => this.#asked.delete(user));
    return null;
  }

  nameBy(id: string): string {
    const member = this.#members.find(({ holderKey }) => holderKey === id);
    return member ? this.nameOf(member) : "a new member";
  }

  /** Starts a sentence. */
  nameOfDeleter(id: string | undefined): string {
    const member = this.#members.find(({ holderKey }) => holderKey === id);
    return member ? this.nameOf(member) : UNKNOWN_DELETER;
  }

  /** A later member with the name of an earlier one gets a number, so that nobody can pass as another. */
  nameOf({ name, holderKey }: Member): string {
    const taken = new Set<string>();
    for (const member of this.#members) {
      let shown = member.name;
      for (let number = 2; taken.has(folded(shown)); number++) shown = `${member.name} (${number})`;
      if (member.holderKey === holderKey) return shown;
      taken.add(folded(shown));
    }
    return name;
  }
}
