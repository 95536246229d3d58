import { expect, test } from "vitest";
import * as Y from "yjs";
import { clear } from "../src/yjs/clear.js";
import { onLocalUpdate } from "../src/yjs/local-updates.js";

const REMOTE = Symbol("remote");

function start() {
  const [doc, end, local] = [new Y.Doc(), new AbortController(), [] as Uint8Array[]];
  onLocalUpdate(doc, REMOTE, end.signal, (update) => local.push(update));
  const receive = (): void => doc.transact(() => doc.getText("remote").insert(0, "r"), REMOTE);
  return { doc, end, local, receive };
}

test("a remote transaction is not encoded again, and the next edit is reported", () => {
  const { doc, local, receive } = start();
  const isEncoded: boolean[] = [];
  doc.on("afterTransactionCleanup", () => isEncoded.push(doc._observers.has("update")));
  receive();
  doc.getText().insert(0, "a");
  expect([isEncoded, local.length]).toEqual([[false, true], 1]);
});

test("an edit that an observer makes during a remote transaction is reported", () => {
  const { doc, local, receive } = start();
  doc.getText("remote").observe(() => doc.getText().insert(0, "reply"));
  receive();
  expect(local.map((update) => Y.decodeUpdate(update).structs.map(({ length }) => length))).toEqual([[5]]);
});

test("the application's listener gets every update, after the edit was reported", () => {
  const { doc, local, receive } = start();
  receive();
  const reported: number[] = [];
  doc.on("update", () => reported.push(local.length));
  receive();
  doc.getText().insert(0, "a");
  expect(reported).toEqual([0, 1]);
});

test("no listener remains after an abort during a transaction", () => {
  const { doc, end, receive } = start();
  doc.getText("remote").observe(() => end.abort());
  receive();
  expect([...doc._observers.keys()].filter((name) => /update|after/.test(name))).toEqual([]);
});

test("an observer's reaction to the emptying of a document is no edit", () => {
  const { doc, local, receive } = start();
  receive();
  doc.once("afterTransaction", () => doc.getMap("log").set("emptied", true));
  clear(doc, REMOTE);
  expect([local.length, doc.store.clients.size]).toEqual([0, 0]);
  doc.getText().insert(0, "a");
  expect(local.length).toBe(1);
});
