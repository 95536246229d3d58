/**
 * The stored changes of pages whose user the endpoint has not confirmed. They lie beside the user's documents, where no
 * sender looks. Each page has a row in `AccessCache.pages`, and holds a lock while it is open.
 */

import type { Remuda } from "../cbqs/remuda.js";
import type { AppendRecord } from "../cbqs/types.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { jsonObject } from "../common/http.js";
import { encode, UPDATE } from "../documents/message.js";
import { rescued } from "../documents/rescued-edits.js";
import { documentChannel, type Row, RowStore, rowId } from "../documents/row-store.js";
import type { AccessCache } from "./cache.js";
import type { StartCredentials } from "./sign-in.js";

/** The row of one page. */
export interface HeldPage {
  streamId: string;
  /** The user of the cached answer. */
  user: string | undefined;
  sinceMs: number;
  /** Whether the application or a confirmation has established that the changes are that user's. */
  isKnown: boolean;
  credentials: StartCredentials;
  /** The page had a cookie and a network, so another user may have signed in just before it started. */
  mayBeForeign?: boolean | undefined;
  /** The endpoint has named another user since the page started. */
  isContested?: boolean;
}

/** The changes of such a page are probably another user's. They are neither shown nor sent until the user claims them. */
export function isSetAside({ isKnown, mayBeForeign, isContested }: HeldPage): boolean {
  return Boolean(!isKnown && mayBeForeign && isContested);
}

/** Every row of `AccessCache.pages`. */
export async function heldPages({ pages }: AccessCache): Promise<[page: string, HeldPage][]> {
  const all: [string, HeldPage][] = [];
  for (const page of await pages.names()) {
    const held = await pages.get<HeldPage>(page);
    if (held) all.push([page, held]);
  }
  return all;
}

/** An open tab would otherwise get stored edits from their copy in the outbox, take them for a stranger's, and call them saved. */
export function shareEdits(remuda: Remuda, lane: string, rows: Row[]): void {
  const tabs = documentChannel(remuda, lane);
  for (const { bytes, isPainted, isCarried, isLost } of rows)
    if (!isPainted && !isCarried && !isLost) tabs?.postMessage(encode(UPDATE, [], bytes));
  tabs?.close();
}

/** An append as JSON. */
export interface HeldAppend extends Pick<AppendRecord, "lane" | "ordered" | "signAs"> {
  messageId: string;
  payload: string;
  expiresAtMs: string;
}

const LANE_DIGITS = 64;
/** A held append is numbered by its time, which is above every entry of an outbox. */
export const FIRST_HELD_ENTRY: bigint = 10n ** 12n;

export const pageLock = (page: string): string => `remuda/held/${page}`;

/** A row's id starts with its time. */
export const timeOf = ({ id }: Row): number => Number(id.slice(0, 13));
/** Rows of two tabs can have one time, so the number ends with random digits of the id. It still fits a `Number`. */
export const entryOf = (row: Row): bigint => (BigInt(timeOf(row)) << 12n) + BigInt(`0x${row.id.slice(13, 16)}`);

export function appendRow({ lane, payload, messageId = "", expiresAtMs = 0n, ordered, signAs }: AppendRecord): Row {
  const json = { lane, messageId, ordered, signAs, payload: bytesToHex(payload), expiresAtMs: String(expiresAtMs) };
  return { id: rowId(), kind: "append", bytes: new TextEncoder().encode(JSON.stringify(json)) };
}

export function recordOf({ payload, expiresAtMs, ...record }: HeldAppend): AppendRecord & { messageId: string } {
  return { ...record, payload: hexToBytes(payload), expiresAtMs: BigInt(expiresAtMs), isConfirmed: true };
}

export function heldRecord(row: Row): AppendRecord & { messageId: string } {
  return { ...recordOf(jsonObject(row.bytes) as unknown as HeldAppend), ageMs: Math.max(0, Date.now() - timeOf(row)) };
}

/** Oldest first, because a user may have written in several tabs by turns. */
export async function heldAppends(remuda: Remuda, pages: string[]): Promise<[HeldRows, Row][]> {
  const all: [HeldRows, Row][] = [];
  for (const page of pages) {
    const rows = new HeldRows(remuda, page);
    for (const row of await rows.appends()) all.push([rows, row]);
  }
  return all.sort(([, one], [, other]) => Number(entryOf(one) - entryOf(other)));
}

/** The held rows of one page. Without a page, they are the edits that release 0.4.0 set aside. */
export class HeldRows {
  readonly #store: RowStore;
  /** It has the entries of queued files under the id of their stream. */
  readonly #files: RowStore;
  readonly #streamId: string;

  constructor(
    remuda: Remuda,
    readonly page: string | undefined,
  ) {
    this.#store = RowStore.confirmed(remuda);
    this.#files = RowStore.confirmed(remuda, "files");
    this.#streamId = remuda.session.streamId;
  }

  async appends(): Promise<Row[]> {
    return this.page ? this.#store.read(this.page, "append") : [];
  }

  writeAppends(added: Row[], deleted: Row[] = []): Promise<void> {
    return this.#store.write(`${this.page}`, added, deleted);
  }

  async deleteAppends(): Promise<void> {
    const rows = await this.appends();
    if (rows.length > 0) await this.writeAppends([], rows);
  }

  /** Stores the edits that the page left in localStorage when it unloaded. */
  async recoverUnloaded(): Promise<void> {
    const { page } = this;
    if (!page) return;
    for (const { name, bytes, remove } of rescued(this.#store.owner + page)) {
      await this.#store.write(name.slice(0, LANE_DIGITS), [{ id: rowId(), kind: "disputed", page, bytes }]);
      await remove();
    }
  }

  /** By lane. */
  async edits(): Promise<Map<string, Row[]>> {
    const edits = new Map<string, Row[]>();
    for (const lane of await this.#store.lanesWith("disputed")) {
      const rows = (await this.#store.read(lane, "disputed")).filter(({ page }) => page === this.page);
      if (rows.length > 0) edits.set(lane, rows);
    }
    return edits;
  }

  async files(): Promise<Row[]> {
    return (await this.#files.read(this.#streamId, "disputed")).filter(({ page }) => page === this.page);
  }

  /** Makes the edits and queued files the user's own, or deletes them. */
  async settleEdits(isOwn: boolean): Promise<void> {
    const settle = (store: RowStore, lane: string, rows: Row[]): Promise<void> =>
      store.write(lane, isOwn ? rows.map(({ page: _, ...row }) => ({ ...row, kind: "edit" })) : [], rows);
    for (const [lane, rows] of await this.edits()) await settle(this.#store, lane, rows);
    for (const row of await this.files()) await settle(this.#files, this.#streamId, [row]);
  }
}
