/** Inputs just below and just above the limits of `pkg/docs/reference/limits.md`. */
import { collect } from "../../support/demo-user.js";
import { openDocument, put } from "../../support/team.js";
import { DAY_MS, describe } from "../model.js";
import { codeOf, type Probe, probing } from "./probe.js";
import { type Action, inTab, make, type StepKind, TABS } from "./step.js";
import { appendOptions, track } from "./user.js";

const INVALID = "client/invalid-argument";
export const CHUNK_BYTES = 512 << 10;
const RECORD_BYTES = 256 << 10;
/** The most that a signature and the encryption add to a payload. */
const OVERHEAD_BYTES = 116 + 16;
/** The protocol's own bound, which the client applies without asking the provider. */
const FRAME_BYTES = 1 << 20;
export const SIZES = {
  belowRecord: RECORD_BYTES - OVERHEAD_BYTES,
  aboveRecord: RECORD_BYTES + 1,
  aboveFrame: FRAME_BYTES + 1,
};

/** A message of the chat, padded with spaces. One that is too large must be refused, and must hold up no other. */
export const sendSized: Action = async (stage, visit, size) => {
  const item = make(stage, visit, "message");
  item.isOversized = SIZES[size] > RECORD_BYTES;
  const payload = JSON.stringify(item.text).padEnd(SIZES[size]);
  try {
    await track(stage, item, visit.client.append({ lane: "chat", payload, ...appendOptions(stage, item) }));
  } catch (thrown) {
    if (!item.isOversized || !/too-large$|^(client\/invalid-|misuse\/)argument$/.test(thrown.code)) throw thrown;
  }
  if (item.isOversized && item.records.length > 0) stage.model.report("limits/accepted:record", describe(item));
};

const nested = (levels: number): unknown => JSON.parse(`${"[".repeat(levels)}0${"]".repeat(levels)}`);

/** Each call succeeds at its limit, and is refused just above it. */
async function meetLimits({ stage, stream, check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const { remuda, presence } = tab.imports;
  const meet = async (name: string, limit: number, code: string, call: (size: number) => unknown): Promise<void> =>
    check(`limit:${name}`, [await codeOf(() => call(limit)), await codeOf(() => call(limit + 1))], ["ok", code]);
  await meet("name", 256, INVALID, (length) => put(client, "text", "n".repeat(length)));
  await meet("last", 10_000, "misuse/argument", (last) =>
    client.subscribe({ lanes: ["unused"], from: { last } }).caughtUp(),
  );
  const room = presence.presence(client, { lane: "log", state: "" });
  await meet("state", 2_048, INVALID, (bytes) => room.set("s".repeat(bytes - 2)));
  const keys = { holderKey: (await remuda.holderKey()).publicKey, memberKey: (await remuda.memberKey()).publicKey };
  await meet("ttlMs", DAY_MS, INVALID, (ttlMs) => stream.issueGrant({ ...keys, ttlMs }));
  if (!stage.features.has("fast")) return;
  const lanes = (length: number): string[] => Array.from({ length }, (_, at) => String(at + 1).padStart(64, "0"));
  await meet("lanes", 512, "admission/proof-scope-too-wide", (length) =>
    client.subscribe({ lanes: lanes(length) }).key(),
  );
  const page = openDocument(tab.imports, client, `nested ${stage.world.now}`);
  await meet("nesting", 1_000, "client/document-too-large", (levels) => {
    page.doc.getMap("map").set("value", nested(levels));
    return page.whenDurable();
  });
}

/** Files of no bytes and around the size of a chunk return whole. One above the limit is refused before it is read. */
async function meetFileLimits({ check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const { putFile, getFile, deleteFile } = tab.imports.files;
  const options = { lane: "log", cache: false };
  for (const size of [0, CHUNK_BYTES, CHUNK_BYTES + 1]) {
    const content = Buffer.alloc(size, "file");
    const reference = await putFile(client, content, options);
    check("getFile", content.equals(Buffer.concat(await collect(await getFile(client, reference, options)))), true);
    await deleteFile(client, reference);
  }
  const tooLarge = new Blob([...Array(512).fill(new Blob([new Uint8Array(CHUNK_BYTES)])), "1"]);
  check("limit:file", await codeOf(() => putFile(client, tooLarge, options)), "client/file-too-large");
}

export const LIMIT_STEPS: Record<string, StepKind> = {
  sendLarge: { args: [TABS, Object.keys(SIZES)], run: inTab("send", sendSized) },
  meetLimits: probing(meetLimits),
  meetFileLimits: probing(meetFileLimits),
};
