/** Providers in a fake browser, on a scripted stream. Importing this file sets both up for each test. */
import "fake-indexeddb/auto";
import { afterEach, beforeEach, expect } from "vitest";
import * as Y from "yjs";
import { decode, encode, UPDATE } from "../src/documents/message.js";
import { type ProviderOptions, RemudaProvider } from "../src/yjs.js";
import { Browser } from "./browser.js";
import { CONNECT, LANE } from "./fakes.js";
import { AWARENESS, ScriptedStream } from "./scripted-stream.js";

export const ROOM = { document: LANE, awareness: AWARENESS };
export const poll = (read: () => unknown): ReturnType<typeof expect.poll> => expect.poll(read, { interval: 10 });

export let b: Browser;
export let stream: ScriptedStream;

export interface Opened {
  text: Y.Text;
  provider: RemudaProvider;
  /** The codes of its `connection-error` events. */
  errors: string[];
}

export function newBrowser(): void {
  CONNECT.database = crypto.randomUUID();
  b = new Browser();
}

beforeEach(() => {
  newBrowser();
  stream = new ScriptedStream();
});
afterEach(() => b.close());

export function watch(provider: RemudaProvider): Opened {
  const errors: string[] = [];
  provider.on("connection-error", ({ code }) => errors.push(code));
  return { text: provider.doc.getText(), provider, errors };
}

export async function open(doc = new Y.Doc(), options: ProviderOptions = {}): Promise<Opened> {
  const opened = watch(new RemudaProvider(await b.open(), ROOM, doc, options));
  await opened.provider.whenLoaded;
  return opened;
}

export async function synced(doc = new Y.Doc(), options: ProviderOptions = {}): Promise<Opened> {
  const opened = await open(doc, options);
  stream.connect(b.client);
  await opened.provider.whenSynced;
  return opened;
}

/** The text that these records make. */
export function textOf(records: { payload: Uint8Array | null }[]): string {
  const doc = new Y.Doc();
  for (const { payload } of records) Y.applyUpdate(doc, decode(payload as Uint8Array)?.bytes as Uint8Array);
  return doc.getText().toJSON();
}

/** A record that appends `text` to somebody else's document. */
export function written(text: string, doc = new Y.Doc()): Uint8Array {
  const before = Y.encodeStateVector(doc);
  doc.getText().insert(doc.getText().length, text);
  return encode(UPDATE, [], Y.encodeStateAsUpdate(doc, before));
}

export async function append(index: number): Promise<ScriptedStream["appends"][number]> {
  await poll(() => stream.appends.length).toBeGreaterThan(index);
  return stream.appends[index] as ScriptedStream["appends"][number];
}
