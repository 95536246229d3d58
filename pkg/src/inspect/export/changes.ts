/** Reads the records of companion lanes as readers do, and finds the entry that each one changes (`spec/CONVERSATIONS.md`). */
import { type Change, parseChange, type Target } from "../../cbqs/messages/change.js";
import { isAllowed } from "../../cbqs/messages/conversation/changes.js";
import { parseData } from "../../cbqs/messages/message.js";
import { companionOf, isCompanion } from "../../common/companion.js";
import { type Content, contentOf, orNull } from "./content.js";
import type { RecordEvent } from "./events.js";
import type { Header } from "./format.js";
import type { ExportEntry } from "./types.js";

/** An entry that a change can name. */
interface Message {
  number: number;
  /** Null for the owner, and undefined without a known signer. */
  author: string | null | undefined;
  /** Nothing shows who wrote an erased entry. */
  isErased: boolean;
}

export class ChangeReader {
  /** By the companion of their lane, and then by their id. */
  readonly #messages = new Map<string, Map<string, Message[]>>();

  /** Undefined for all lanes. */
  readonly #lanes: Set<string> | undefined;

  constructor(private readonly header: Header) {
    this.#lanes = header.lanes === "all" ? undefined : new Set(header.lanes);
  }

  /** Notes the record of a lane that is no companion. `number` is that of its first entry. */
  note({ lane, messageId, signer }: RecordEvent, [first, second]: Content[], number: number): void {
    const isMessage = !second && (first?.kind === "json" || first?.kind === "erased");
    if (!this.header.authority || !isMessage) return;
    const companion = companionOf(lane);
    if (this.#lanes && !this.#lanes.has(companion)) return;
    const byId = this.#messages.get(companion) ?? new Map<string, Message[]>();
    const author = signer.authorship === "owner" ? null : (signer.author ?? undefined);
    const messages = byId.get(messageId) ?? [];
    messages.push({ number, author, isErased: first.kind === "erased" });
    byId.set(messageId, messages);
    this.#messages.set(companion, byId);
  }

  /** Takes a readable record of a companion. */
  read({ lane, signer }: RecordEvent, payload: Uint8Array): Content {
    const stored = contentOf(payload);
    const ignored = { ...stored, kind: "ignored-change" as const };
    const parsed = parseData(payload, parseChange);
    if (!("data" in parsed)) return { ...ignored, ignoredFor: "format" };
    const { data } = parsed;
    const named = this.#messages.get(lane)?.get(data.message.id) ?? [];
    const own = named.find(({ author }) => author === data.message.author) ?? named.find(({ isErased }) => isErased);
    // A file with a start may lack the named message, and have another member's with the same id.
    const foreign = own || this.header.fromMs ? undefined : named[0];
    const target = targetOf(data.message, own ?? foreign);
    const isOwner = signer.authorship === "owner";
    if (foreign || !isAllowed({ author: signer.author, isOwner, data }))
      return { ...ignored, target, ignoredFor: "author" };
    return { ...stored, ...shown(data, stored.text), target };
  }
}

function targetOf({ id }: Target, message: Message | undefined): NonNullable<ExportEntry["target"]> {
  return { entry: message?.number ?? null, messageId: id };
}

/** Data that is nested too deeply to be written again stays as it is stored. */
function shown(change: Change, stored: string): Pick<Content, "kind" | "text"> {
  if ("edit" in change) return { kind: "message-edit", text: orNull(() => JSON.stringify(change.edit)) ?? stored };
  return { kind: change.isOn ? "reaction" : "reaction-removed", text: change.reaction };
}

/** Finds the lane of a companion, whose id has only the start of that lane's. */
export class CompanionLanes {
  readonly #lanes = new Map<string, string>();

  constructor(header: Header, names: Iterable<string>) {
    for (const lane of header.lanes === "all" ? names : header.lanes) this.add(lane);
  }

  add(lane: string): void {
    if (!isCompanion(lane)) this.#lanes.set(companionOf(lane), lane);
  }

  /** Any other id stays as it is, and so does a companion whose lane is not in the file. */
  laneOf(id: string): string {
    return this.#lanes.get(id) ?? id;
  }
}
