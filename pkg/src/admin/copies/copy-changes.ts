/**
 * Follows the application's own `copy`. A loop over messages gives their first texts, so such a copy lacks every edit.
 * Each message that it has left unchanged gets its edits and reactions. The application has decided about the others.
 */
import { type Change, parseChange, type Target } from "../../cbqs/messages/change.js";
import { hasSigner, isAllowed } from "../../cbqs/messages/conversation/changes.js";
import { MAX_LANES, type News } from "../../cbqs/messages/conversation/lane-poll.js";
import type { Message, Parse } from "../../cbqs/messages/message.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { companionOf } from "../../common/companion.js";
import { chunks } from "../base/each.js";
import { adminError } from "../base/error.js";
import { type LaneCopy, mapLanes } from "../records/copy-lanes.js";
import type { Side } from "./copy-files.js";
import { optionalRoute } from "./optional-route.js";

/** It can be repeated, because a change keeps its message id. */
export async function copyChanges(from: Side, to: Side): Promise<void> {
  if (!from.remuda.session.authors) return;
  const existing = new Set<string>();
  for await (const { lane } of to.remuda.lanes()) existing.add(lane);
  const lanes = (await mapLanes(from.remuda, to.remuda)).filter(
    (lane) => lane.from === lane.to || existing.has(lane.to),
  );
  const ask = await optionalRoute(from, "inbox");
  for (const part of chunks(lanes, MAX_LANES)) {
    const news = await ask<News>({ lanes: part.map((lane) => companionOf(lane.from)) });
    const begun = new Set(news?.begun);
    for (const lane of part) if (begun.has(companionOf(lane.from))) await copyLane(from.remuda, to.remuda, lane);
  }
}

async function copyLane(source: Remuda, target: Remuda, { from, to }: LaneCopy): Promise<void> {
  const copies = pair(await read(source, from), await read(target, to));
  const present = new Set((await read(target, companionOf(to))).map(({ record }) => record.messageId));
  const durable: Promise<unknown>[] = [];
  for (const change of await read(source, companionOf(from), parseChange)) {
    const { data, author, record } = change;
    const copy = copies.get(nameOf(data.message));
    if (!copy || !isAllowed(change) || present.has(record.messageId)) continue;
    if (!hasSigner(copy))
      throw adminError(
        "admin/migration-mismatch",
        `the copy of an edited message in lane ${from} has no signer; give the new stream \`authors\``,
      );
    const message: Target = { id: copy.record.messageId, author: copy.author, position: copy.record.position };
    // Only the signer of a message edits it, and the owner may have signed the copy.
    const signer = "edit" in data ? copy.author : author;
    const ticket = await target.append({
      lane: companionOf(to),
      payload: JSON.stringify({ ...data, message } satisfies Change),
      messageId: record.messageId,
      signedAtMs: record.signedAtMs ?? null,
      ...(signer !== null && { signAs: signer }),
    });
    durable.push(ticket.durable);
  }
  await Promise.all(durable);
}

const nameOf = ({ id, author }: Target): string => JSON.stringify([id, author]);

/** The copy of each signed original, by that original's name. Equal messages are paired by their ids, or else in their order. */
function pair(originals: Message<unknown>[], copies: Message<unknown>[]): Map<string, Message<unknown>> {
  const after = byContent(copies);
  const pairs = new Map<string, Message<unknown>>();
  for (const [text, equals] of byContent(originals)) {
    const candidates = after.get(text) ?? [];
    const byId = new Map(candidates.map((copy) => [copy.record.messageId, copy]));
    const hasIds = equals.some(({ record }) => byId.has(record.messageId));
    for (const [index, original] of equals.entries()) {
      const id = original.record.messageId;
      const copy = hasIds ? byId.get(id) : candidates[index];
      if (copy && hasSigner(original)) pairs.set(nameOf({ id, author: original.author }), copy);
    }
  }
  return pairs;
}

function byContent(messages: Message<unknown>[]): Map<string, Message<unknown>[]> {
  const groups = new Map<string, Message<unknown>[]>();
  for (const message of messages) {
    const text = JSON.stringify(message.data);
    const group = groups.get(text) ?? [];
    group.push(message);
    groups.set(text, group);
  }
  return groups;
}

async function read<T>(remuda: Remuda, lane: string, parse?: Parse<T>): Promise<Message<T>[]> {
  const all: Message<T>[] = [];
  const messages = await remuda.messages(lane, { through: "now", onSkip: () => undefined, ...(parse && { parse }) });
  for await (const message of messages) all.push(message);
  // An iteration also ends quietly with its client.
  if (remuda.ended) throw remuda.ended;
  return all;
}
