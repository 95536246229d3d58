import { expect, test } from "vitest";
import * as Y from "yjs";
import { deriveSecret, signingKey } from "../src/admin/base/keys.js";
import { encodeRights } from "../src/admin/owner/write-rights.js";
import { tableRecords } from "../src/admin/records/copy-authors.js";
import { certificateId, certificateMessage, sign } from "../src/authors/format.js";
import { Signer } from "../src/authors/signer.js";
import { withVouchedClaims } from "../src/authors/snapshot-claims.js";
import { bytesToHex, hexToBytes } from "../src/common/hex.js";
import { datedId } from "../src/common/message-id.js";
import { placeKey } from "../src/common/place.js";
import { readTable, tableEntry } from "../src/documents/author-table.js";
import { pack } from "../src/documents/content.js";
import { encode, split, UPDATE } from "../src/documents/message.js";
import { Replica } from "../src/yjs/replica.js";
import file from "./vectors/authors.json" with { type: "json" };
import rights from "./vectors/authors-rights.json" with { type: "json" };

const { streamId, lane, messageId } = file;
const remuda = { session: { streamId }, status: { clockOffsetMs: 0 } };

const signerOf = async () =>
  new Signer(remuda, {
    key: await signingKey(file.signerSeed),
    certificateId: async () => file.certificates[0].id,
    stamp: async () => null,
  });

test("the owner's certificates and a member's payloads have the bytes of the vectors", async () => {
  const key = await signingKey(await deriveSecret(file.root, `remuda/author-authority/v1\n${streamId}`));
  for (const certificate of file.certificates) {
    expect(await certificateId(streamId, certificate)).toBe(certificate.id);
    expect(bytesToHex(await sign(key, certificateMessage(streamId, certificate)))).toBe(certificate.signature);
  }
  // The vector has no date.
  const record = { lane, messageId, payload: new TextEncoder().encode("hello"), signedAtMs: null };
  const signed = (await signerOf()).record(record, async ({ payload }) => bytesToHex(payload));
  record.payload.fill(0);
  expect(await signed).toBe(file.vectors[0].payload);
});

test("a date, a stamp and rights have the bytes of their vectors", async () => {
  const vector = (name: string) => rights.vectors.find((it) => it.name === name);
  const signer = await signerOf();
  const [dated, payload] = [vector("a date in the payload"), new TextEncoder().encode("hello")];
  const sign = (more) => signer.record({ lane, payload, ...more }, async (signed) => bytesToHex(signed.payload));
  expect(await sign({ messageId, signedAtMs: BigInt(dated.signedAtMs) })).toBe(dated.payload);
  const inId = vector("a date in the message id");
  expect(datedId(inId.signedAtMs).slice(36)).toBe(inId.messageId.slice(36));
  expect(await sign({ messageId: inId.messageId })).toBe(inId.payload);

  const stamped = vector("a stamped snapshot of a former editor");
  signer.identity.stamp = async () => stamped.payload.slice(-128);
  const snapshot = await signer.snapshot(lane, hexToBytes(stamped.receipt), pack([[new Uint8Array(3), 0]]));
  expect(bytesToHex(snapshot)).toBe(stamped.payload);

  const spans = [
    { lanes: "all", after: "", generation: 1 },
    { lanes: "all", after: placeKey(1, 6), generation: 2 },
  ];
  const state = { revocations: [{ generation: 2, place: placeKey(1, 3) }] };
  expect(encodeRights({ spans, needsStamps: true }, state)).toBe(vector("the first place after a promotion").rights);
});

/** The updates of one Yjs client that types each text. */
function typed(client: number, ...texts: string[]): Uint8Array[] {
  const [doc, updates] = [Object.assign(new Y.Doc(), { clientID: client }), []];
  doc.on("update", (update) => updates.push(update));
  for (const text of texts) doc.getText().insert(doc.getText().length, text);
  return updates;
}
const by = (author, update) => [encode(UPDATE, [], update), 1, { author, authorship: author ? "verified" : "relayed" }];
const users = ({ attribution }: Replica, count: number) =>
  Array.from({ length: count }, (_, clock) => attribution.authorOf(1, clock)?.user ?? null);

test("content belongs to the record that brought it, also after a reload and a compaction", () => {
  const [first, second, third] = typed(1, "a", "b", "c");
  const replica = new Replica();
  replica.add([by("ada", first), by("eve", first), by(null, second)]);
  replica.add([by("ada", second), by("ada", third)]);
  for (const _ of [1, 2]) {
    const reloaded = new Replica();
    reloaded.restore(replica.rows);
    expect(users(reloaded, 3)).toEqual(["ada", null, "ada"]);
    replica.compact();
  }
});

test("no member can put text under another's name", () => {
  const [[first, second], [, forged]] = [typed(1, "a", "b"), typed(1, "a", "X")];
  const waiting = new Replica();
  waiting.add([by("ada", second), by("eve", forged), by("ada", first)]);
  expect(users(waiting, 2)).toEqual(["ada", null]);

  const [spliced, parts] = [new Replica(), split(first, 4)];
  const entryOf = (part, index) => [part, 1, { author: index ? "ada" : "eve", authorship: "verified" }];
  spliced.add(parts.map(entryOf));
  const [table] = tableEntry({ vouchers: [], claims: [[1, 0, 1, "ada", false]] });
  spliced.add([[table, 1, { author: "eve", authorship: "verified" }]]);
  expect([spliced.doc.getText().toJSON(), users(spliced, 1)]).toEqual(["a", [null]]);
});

test("a user's claim on another's Yjs id is refused, unless an earlier release made it", () => {
  const [first, second, third] = typed(1, "a", "b", "c");
  const dated = (author, update) => {
    const [payload, atMs, signed] = by(author, update);
    return [payload, atMs, { ...signed, messageId: datedId(1) }];
  };
  const [live, late, released] = [new Replica(), new Replica(), new Replica()];
  live.add([dated("ada", first)]);
  late.hydrate(live.encode(), { place: "" });
  for (const replica of [live, late]) replica.add([dated("eve", second), dated("ada", third)]);
  released.add([by("ada", first), by("eve", second), by("ada", third)]);
  expect([live, late, released].map((it) => users(it, 3))).toEqual([
    ["ada", null, "ada"],
    ["ada", null, "ada"],
    ["ada", "eve", "ada"],
  ]);
});

test("a snapshot's authors are the word of its verified publisher", () => {
  const content = pack([tableEntry({ vouchers: ["bob"], claims: [[1, 0, 1, "ada", false]] })]);
  const authorUnder = (author, authorship) => {
    const [replica, end] = [new Replica(), { place: "" }];
    replica.hydrate(withVouchedClaims({ content, end, publisher: { author, authorship } }).content, end);
    return replica.attribution.authorOf(1, 0);
  };
  expect(authorUnder("Zoë", "verified")).toEqual({ user: "ada", vouchedBy: ["bob", "Zoë"] });
  expect(authorUnder(null, "unsigned")).toBeNull();
});

test("a large table is copied in records that fit", () => {
  const claims = Array.from({ length: 100 }, (_, client) => [client, 0, 1, "ada", true]);
  const records = tableRecords(tableEntry({ vouchers: [], claims })[0], 300);
  expect(records.filter(({ payload }) => payload.length > 300)).toEqual([]);
  expect(records.flatMap(({ payload }) => readTable(payload).claims)).toEqual(claims);
});
