/**
 * Unsent work is an append, an edit or a queued file that this device has stored and no provider has confirmed.
 * Each kind has one `WorkStore`. The functions here pass an event to all of them, so no event can forget a kind.
 *
 * ```text
 * a confirmed page ─────────────────────────▶ ready ─▶ its sender deletes it once it is durable
 * an unconfirmed page ─▶ held ─── release ───▶  │ ▲
 *                          │                    │ └── carry, from a replaced stream
 *                          └───── discard ◀─────┘
 * ```
 *
 * | Event | Caller | Operation |
 * |---|---|---|
 * | The user asks what a sign-out would lose | `access/membership/sign-out.ts` | `countOfUser` |
 * | A page does not know who is signed in | The writer of each kind | It stores the work under the page's name, where no sender looks. |
 * | Such a page gets its verdict | `access/membership/settler.ts` | `listWork` and `countWork` for the question, then `settleWork` |
 * | The stream is replaced | `access/succession/succession.ts` | `carry.ts`, which loads only then. Held edits and files move after their release. |
 * | The user discards a document's edits | `yjs/discard.ts` | `list` and `discard`, of edits and of their copy in the outbox |
 * | The owner deletes a document, file or tenant | `client/forget-*.ts` | `listWork` for the report, then `discardWork` |
 * | The user signs out | `runtime/sign-out/finish.ts` | It deletes all of the user's rows by their prefix, and needs no list. |
 */

import type { Remuda } from "../cbqs/page/remuda.js";
import { type AppendWork, appends } from "./appends.js";
import { type EditWork, editedLanes, edits } from "./edits.js";
import { type FileWork, files } from "./files.js";
import type { Account, Kind, Verdicts, Work, WorkStore } from "./work.js";

export type ListedWork = AppendWork | EditWork | FileWork;

/** What a user has stored on this device, and no provider has confirmed. */
export interface UnsentCounts {
  /** Appends that wait, or have failed and were not dismissed, requests to erase a message, and the queued sends of topics. */
  appends: number;
  /** Documents with such edits. */
  documents: number;
  /** Files that wait in a `fileQueue`. */
  files: number;
}

/** The outbox comes last. It has copies of edits, which open tabs must not receive before the edits themselves. */
const STORES: Record<Kind, WorkStore<ListedWork>> = { edit: edits, file: files, append: appends };

async function collect<Item>(list: (store: WorkStore<ListedWork>) => Promise<Item[]>): Promise<Item[]> {
  return (await Promise.all(Object.values(STORES).map(list))).flat();
}

/** The work of a client's stream. `isAboutHeld` spares the reads that a question about held work does not need. */
export function listWork(remuda: Remuda, isAboutHeld?: boolean): Promise<ListedWork[]> {
  return collect((store) => store.list(remuda, isAboutHeld));
}

/** A document copies its offline edits to the outbox. An append therefore does not count if `all` has a document in its lane. */
export function countWork(work: Work[], all: Work[] = work): UnsentCounts {
  const documents = new Set(all.filter(({ kind }) => kind === "edit").map(({ lane }) => lane));
  return {
    appends: work.filter(({ kind, lane }) => kind === "append" && !documents.has(lane)).length,
    documents: editedLanes(work).size,
    files: work.filter(({ kind }) => kind === "file").length,
  };
}

export async function countOfUser(account: Account): Promise<UnsentCounts> {
  return countWork(await collect((store) => store.listOfUser(account)));
}

export async function settleWork(remuda: Remuda, verdicts: Verdicts): Promise<void> {
  for (const store of Object.values(STORES)) await store.settle(remuda, verdicts);
}

/** `remuda` must be the client that has listed the work. */
export async function discardWork(remuda: Remuda, work: ListedWork[]): Promise<void> {
  for (const [kind, store] of Object.entries(STORES)) {
    const ofKind = work.filter((item) => item.kind === kind);
    await store.discard(remuda, ofKind);
  }
}
