/** The floor of topics: bare gRPC-Web calls with `fetch`. It stores one row for each message, and one commit for each page. */
import type { Environment } from "../settings.js";
import type { Group } from "../topics.js";
import { concat } from "./frame.js";
import { type Bytes, type Change, keyOf } from "./store.js";

const PAGE_ROWS = 1_000;
const FRAME_HEADER_BYTES = 5;
const GROUP_TOPIC = 0;

const varint = (value: number): number[] =>
  value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
const numberField = (tag: number, value: number): number[] => [tag << 3, ...varint(value)];

function bytesField(tag: number, ...parts: ArrayLike<number>[]): Bytes {
  const body = concat(parts);
  return concat([[(tag << 3) | 2], varint(body.length), body]);
}

/** The values of one protobuf field. Only numbers and bytes occur in these messages. */
function valuesOf<T extends Bytes | number = Bytes>(message: Bytes, tag: number): T[] {
  const values: (Bytes | number)[] = [];
  let at = 0;
  const next = (): number => {
    const byte = message[at++] as number;
    return byte < 128 ? byte : byte - 128 + 128 * next();
  };
  while (at < message.length) {
    const [key, value] = [next(), next()];
    const isBytes = (key & 7) === 2;
    if (key >> 3 === tag) values.push(isBytes ? message.subarray(at, at + value) : value);
    if (isBytes) at += value;
  }
  return values as T[];
}

const first = (message: Bytes, tag: number): Bytes => valuesOf(message, tag)[0] as Bytes;
const sequenceOf = (row: Bytes): number => valuesOf<number>(first(first(row, 1), 1), 1)[0] as number;

async function call({ provider, authorization }: Environment, method: string, message: Bytes): Promise<Bytes> {
  const header = new Uint8Array(FRAME_HEADER_BYTES);
  new DataView(header.buffer).setUint32(1, message.length);
  const response = await fetch(`${provider}/xmtp.backend.v1.${method}`, {
    method: "POST",
    headers: { "content-type": "application/grpc-web+proto", authorization },
    body: concat([header, message]),
  });
  const answer = new Uint8Array(await response.arrayBuffer());
  const isMessage = answer[0] === 0;
  if (!isMessage)
    throw new Error(`${method}: ${response.headers.get("grpc-message") ?? new TextDecoder().decode(answer)}`);
  return answer.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + new DataView(answer.buffer).getUint32(1));
}

/** Publishes to a group in one request. */
export async function publish(environment: Environment, id: Bytes, contents: Bytes[]): Promise<void> {
  const envelopes = contents.map((content) => bytesField(1, bytesField(1, bytesField(1, id, content))));
  await call(environment, "PublishService/Publish", concat(envelopes));
}

async function query(environment: Environment, id: Bytes, after: number): Promise<{ rows: Bytes[]; hasMore: boolean }> {
  const topic = bytesField(1, bytesField(1, [GROUP_TOPIC], id));
  const request = concat([bytesField(1, topic, bytesField(2, numberField(1, after))), numberField(2, PAGE_ROWS)]);
  const answer = await call(environment, "QueryService/Query", request);
  return { rows: valuesOf(answer, 1), hasMore: valuesOf(answer, 2).some(({ length }) => length > 0) };
}

export async function openPlainGroup(environment: Environment, id: Bytes): Promise<Group> {
  const store = await environment.openStore();
  const queued: [key: string, content: Bytes][] = [];
  let sent = 0;

  async function history(count: number): Promise<Bytes[]> {
    const rows = await store.read("message/");
    if (rows.length < count) throw new Error(`Only ${rows.length} messages are stored.`);
    return rows.slice(0, count).map((row) => first(first(first(row, 2), 1), 1));
  }

  return {
    async join() {
      for (let [after, hasMore] = [0, true]; hasMore; ) {
        const page = await query(environment, id, after);
        await store.commit(page.rows.map((row) => [keyOf("message", sequenceOf(row)), row.slice()]));
        hasMore = page.hasMore;
        if (hasMore) after = sequenceOf(page.rows.at(-1) as Bytes);
      }
    },
    async send(text) {
      const entry: [string, Bytes] = [keyOf("outbox", ++sent), new TextEncoder().encode(text)];
      await store.commit([entry]);
      queued.push(entry);
    },
    async confirmAll() {
      const entries = queued.splice(0);
      await publish(
        environment,
        id,
        entries.map(([, content]) => content),
      );
      await store.commit(
        entries.flatMap(([key, content]): Change[] => [
          [key, null],
          [`sent ${key}`, content],
        ]),
      );
    },
    async history(count) {
      await history(count);
    },
    async consume(count) {
      for (const content of await history(count)) await store.commit([["position", content.slice(-8)]]);
    },
    resume() {},
  };
}

/** The first byte is not 0, because the backend would take such a payload for MLS. */
export const newGroupId = (): number[] => [1, ...crypto.getRandomValues(new Uint8Array(15))];
