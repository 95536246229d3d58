/** The body of `StreamAdmin.eraseAuthor`. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { RemudaError } from "../../common/error.js";
import { listAll } from "../../files/manage.js";
import { Transfer } from "../../files/transfer.js";
import { adminError } from "../base/error.js";
import { readToEnd } from "../records/read-records.js";
import { type Appended, changeIn, isLive } from "../records/read-threads.js";
import { checkUser, mayHaveAdmitted } from "../state/members.js";
import { hashesIn } from "./attachments.js";
import { beginErasure, decide, type Erased, filesOf, isDocumentEdit } from "./erase.js";
import { servesClients } from "./erased-lanes.js";
import { ErasureDraft, type Placed, placed } from "./erasure-draft.js";
import { findRecords } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

/** The result of `StreamAdmin.eraseAuthor`. `keptFiles` are other members' files that the user's records have named. */
export interface ErasedAuthor extends Pick<Erased, "files" | "keptFiles" | "goneAtMs"> {
  /** How many records of the user this call has erased. */
  records: number;
  /** How many of the others' reactions to them it has erased. */
  related: number;
  /** The ids of the documents' lanes that have edits of the user. Later edits depend on those, so they stay. */
  keptDocuments: string[];
  /** How many records stay that may be the user's, because they have no known signature or do not decrypt. */
  unattributed: number;
  /** Whether records had expired. Devices and the snapshots of documents can still have their content. */
  hasGap: boolean;
}

/** A record of the user has one of these verdicts, and no `author`, if readers do not take it for the user's. */
const SIGNED: unknown[] = ["removed", "repeated", "relayed"];
const UNATTRIBUTED: unknown[] = ["unsigned", "unknown-key", "unchecked"];

interface Own extends Placed {
  isVerified: boolean;
  mayBeEdit: boolean;
  hashes: string[];
}

interface Found extends Pick<ErasedAuthor, "unattributed" | "hasGap"> {
  own: Own[];
  reactions: Placed[];
}

export async function eraseAuthor(owner: Owner, user: string): Promise<ErasedAuthor> {
  checkUser(user);
  const { stream, state } = await beginErasure(owner);
  if (!state.authors) throw adminError("admin/refused", "The stream has no authors. Erase records by their positions.");
  if (!mayHaveAdmitted(state, user)) throw neverAuthor(user);
  if (!(await servesClients(owner, stream)))
    throw adminError("admin/refused", "No client can read this stream. Recover it first, or delete it.");
  const draft = new ErasureDraft(owner, state);
  const { own, reactions, ...rest } = await owner.withClient(async (remuda) => {
    const tag = await owner.memberTag(user);
    for await (const { hash, lane, member } of listAll(new Transfer(remuda, {})))
      if (member === tag) draft.files.set(hash, { hash, lane, atMs: draft.atMs });
    return findRecordsOf(owner, remuda, user);
  });
  const documents = await findDocuments(owner, own);
  for (const record of own) {
    if (record.mayBeEdit && documents.has(record.lane)) continue;
    draft.add(record, record.isVerified ? { author: user } : {});
    for (const hash of record.hashes) draft.mentioned.add(hash);
  }
  const records = draft.count;
  for (const record of reactions) draft.add(record, {});
  const goneAtMs = await decide(owner, await draft.finish(stream));
  const counts = { records, related: draft.count - records, ...rest };
  return { ...counts, ...(await filesOf(owner, state, draft)), keptDocuments: [...documents], goneAtMs };
}

/** A mistyped name must not pass for an erasure. */
export function neverAuthor(user: string): RemudaError {
  const cause = `${JSON.stringify(user)} has never been a member, so nothing was erased`;
  return RemudaError.client("client/invalid-argument", `${cause}. Check the spelling`);
}

async function findRecordsOf(owner: Owner, remuda: Remuda, user: string): Promise<Found> {
  const found: Found = { own: [], reactions: [], unattributed: 0, hasGap: false };
  const signed: Own[] = [];
  for await (const item of readToEnd(remuda, null)) {
    found.hasGap ||= item.kind === "gap";
    if (!isLive(item)) continue;
    if (item.author === user) found.own.push(describe(item));
    else if (SIGNED.includes(item.authorship)) signed.push(describe(item));
    else if (UNATTRIBUTED.includes(item.authorship) && item.payload?.length !== 0) found.unattributed += 1;
    if (changeIn(item)?.message.author === user) found.reactions.push(placed(item));
  }
  return { ...found, own: found.own.concat(await signedBy(owner, signed, user)) };
}

function describe(record: Appended): Own {
  const { payload: content, authorship } = record;
  const mayBeEdit = isDocumentEdit({ isDocument: true, content });
  return { ...placed(record), isVerified: authorship === "verified", mayBeEdit, hashes: hashesIn(content) };
}

/** A reader names no certificate for these records, so the provider gives them again. */
async function signedBy(owner: Owner, records: Own[], user: string): Promise<Own[]> {
  const places = records.map(({ place }) => place);
  const ids = (await findRecords(owner, places)).map((record) => record?.certificateId);
  const certificates = await owner.certificates();
  const own = new Set<string | undefined>();
  for (const id of new Set(ids)) if (id && (await certificates.userOf(id)) === user) own.add(id);
  return records.filter((_, index) => own.has(ids[index]));
}

/** The lanes of the records that look like edits, and that a reader has opened as documents. */
async function findDocuments(owner: Owner, records: Own[]): Promise<Set<string>> {
  const samples = new Map(records.filter(({ mayBeEdit }) => mayBeEdit).map(({ lane, place }) => [lane, place]));
  const located = await findRecords(owner, [...samples.values()]);
  return new Set([...samples.keys()].filter((_, index) => located[index]?.isDocument));
}
