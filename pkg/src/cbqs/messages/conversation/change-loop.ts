/** The body of `Messages.changes`. */
import { companionOf } from "../../../common/companion.js";
import { patiently } from "../../page/patiently.js";
import type { Remuda } from "../../page/remuda.js";
import { type Change, parseChange } from "../change.js";
import { decodeItem, type Message } from "../message.js";
import type { MessagesOptions } from "../messages.js";
import { type PlacedItem, placeOf } from "../placed.js";
import { POSITION, placeOfPosition } from "../position.js";
import type { Chat } from "./actions.js";
import { hasSigner, isAllowed, tryParse } from "./changes.js";
import { findRecord, readThrough } from "./stretches.js";

/** A message that was changed before it was sent lies among this many records before the change. */
const SEARCHED_RECORDS = [16, 1_024];

/** An edit or a reaction. */
export type MessageChange<T> = Pick<Message<T>, "author" | "createdAt" | "position"> & {
  /** The `record.position` of the message that it changes. */
  message: string;
} & ({ kind: "edit"; data: T } | { kind: "reaction"; reaction: string; isOn: boolean });

export type ChangesOptions = Pick<MessagesOptions<unknown>, "after" | "through" | "signal">;

export async function* readChanges<T>(
  { remuda, lane, parse }: Chat<T>,
  options: ChangesOptions = {},
): AsyncGenerator<MessageChange<T>> {
  const companion = companionOf(await remuda.lane(lane));
  for await (const change of await remuda.messages(companion, { ...options, parse: parseChange })) {
    const { data, author, createdAt, position } = change;
    const edit = "edit" in data && tryParse(data.edit, parse);
    const reaction = "reaction" in data && { kind: "reaction" as const, reaction: data.reaction, isOn: data.isOn };
    const content = edit ? { kind: "edit" as const, ...edit } : reaction;
    const message = content && isAllowed(change) && (await findTarget(remuda, lane, change, options.signal));
    if (message) yield { ...content, message, author, createdAt, position };
  }
}

/** The position of the message that a change names. The writer's hint is not trusted. Undefined if the message is erased. */
async function findTarget(
  remuda: Remuda,
  lane: string,
  { data, record }: Message<Change>,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const { id, author, position = "" } = data.message;
  const hinted = POSITION.test(position) && placeOfPosition(remuda.session, position);
  const isTarget = (item: PlacedItem | undefined): boolean => {
    const decoded = item?.messageId === id && decodeItem(item, undefined, remuda.session);
    return Boolean(decoded && "data" in decoded && hasSigner(decoded) && decoded.author === author);
  };
  const through = placeOf(record);
  if (hinted && hinted < through) {
    const found = await patiently(remuda, () => findRecord(remuda, lane, hinted, signal), signal);
    return isTarget(found) ? found?.position : undefined;
  }
  for (const count of SEARCHED_RECORDS) {
    const records = await patiently(remuda, () => readThrough(remuda, lane, { through, count }, signal), signal);
    const found = records.find(isTarget);
    if (found || records.length < count) return found?.position;
  }
  return undefined;
}
