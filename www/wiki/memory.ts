/** What a browser needs to open a wiki offline, in local storage. All tabs share it. */
import type { Room } from "remuda/yjs";
import type { Spare } from "./files/spare-copies.js";
import type { Info, Member, SpaceInfo } from "./service.js";
import type { Start } from "./start.js";

interface Memory {
  wiki: Info;
  /** This browser's credential at a team server. */
  token: string;
  /** `device` is missing in a browser that joined release 0.2.0. */
  joined: { member: Member; device?: string };
  members: Member[];
  /** The server's signed list of removals, for the case that it is restored from a backup. */
  receipt: string;
  /** The start of the id of each image that was fetched for offline use. */
  images: string[];
  /** The pages whose edits may not be sent yet, by lane. */
  unsent: Record<string, Room>;
  /** A comparison with a teammate that showed two histories. The evidence is base64. */
  conflict: { code: string; explanation: string; atMs: number; evidence: string };
  spaces: SpaceInfo[];
  /** The addresses of a private space's pages, joined. */
  addresses: string;
  /** Whether a private space has edits or files that are not sent. */
  hasUnsent: boolean;
  /** The generation of the space's tree that this browser has stored. */
  tree: number;
  /** The pages whose new title may not be sent yet. */
  renamed: string[];
  /** The pages that moved before this browser's last edits to them were sent. */
  late: string[];
  /** For each moved page, the size of the late edits that its old lane took and that need no more care. */
  settled: Record<string, number>;
  /** The demo's unfinished move to another wiki. */
  move: { page: string; node: string };
  /** The ids of the comments that a member has read. */
  read: { member: string; ids: string[] };
  /** The digests of the content whose author this browser has verified. */
  verified: string[];
  /** The pasted files of which this browser has a spare copy. */
  spares: Spare[];
  start: Start;
  snapshotKeys: string[];
  /** Written by release c33c22d. Present until the records of that release have been imported. */
  info: unknown;
}

export class Remembered {
  constructor(readonly slot: string) {}

  get<Name extends keyof Memory>(name: Name): Memory[Name] | null {
    try {
      return JSON.parse(localStorage.getItem(`${this.slot} ${name}`) ?? "null");
    } catch (error) {
      if (error instanceof SyntaxError) return null;
      throw error;
    }
  }

  set<Name extends keyof Memory>(name: Name, value: Memory[Name]): Memory[Name] {
    localStorage.setItem(`${this.slot} ${name}`, JSON.stringify(value));
    return value;
  }

  async getOrLoad<Name extends keyof Memory>(name: Name, load: () => Promise<Memory[Name]>): Promise<Memory[Name]> {
    return this.get(name) ?? this.set(name, await load());
  }

  delete(...names: (keyof Memory)[]): void {
    for (const name of names) localStorage.removeItem(`${this.slot} ${name}`);
  }
}
