import { Node } from "@tiptap/core";
import { createElement } from "react";
import renderer from "react-test-renderer";
import { connect } from "remuda";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { useAccess, useConnection, useMessages } from "remuda/react";
import { expect, test } from "remuda/testing/playwright";
import { documentJSON } from "remuda/tiptap";
import { RemudaProvider } from "remuda/yjs";
import { editDocument, readDocument } from "remuda/yjs/keeper";
import * as Y from "yjs";

const PATIENCE = { timeout: 60_000 };
test.setTimeout(180_000);

test("Yjs and y-protocols: concurrent edits and awareness reach another member", async ({ provider }) => {
  const clients = await Promise.all([connect(provider.url), connect(provider.url)]);
  const [ada, ben] = clients.map((remuda) => new RemudaProvider(remuda, "page", new Y.Doc()));
  await Promise.all([ada.whenSynced, ben.whenSynced]);
  ada.doc.getText().insert(0, "hello");
  ben.doc.getMap("cells").set("a", 1);
  ada.doc.getText().delete(0, 1);
  ada.awareness.setLocalState({ name: "ada" });
  await Promise.all([ada.whenArchived(), ben.whenDurable()]);
  await expect.poll(() => ben.awareness.getStates().get(ada.doc.clientID)?.name, PATIENCE).toBe("ada");
  const later = new RemudaProvider(clients[1], "page", new Y.Doc());
  const content = () => [later.doc.getText().toString(), later.doc.getMap("cells").get("a")];
  await expect.poll(content, PATIENCE).toEqual(["ello", 1]);
  for (const { doc } of [ada, ben, later]) doc.destroy();
  await Promise.all(clients.map((remuda) => remuda.close()));
});

test("Tiptap: a server reads a document", () => {
  const extensions = [
    Node.create({ name: "doc", topNode: true, content: "paragraph+" }),
    Node.create({ name: "paragraph", content: "text*" }),
    Node.create({ name: "text" }),
  ];
  const [doc, paragraph] = [new Y.Doc(), new Y.XmlElement("paragraph")];
  doc.getXmlFragment("default").push([paragraph]);
  paragraph.push([new Y.XmlText("hello")]);
  expect(documentJSON(doc, extensions).content).toEqual([
    { type: "paragraph", content: [{ type: "text", text: "hello" }] },
  ]);
});

test("pg: an owner keeps its state in PostgreSQL", async ({ provider }) => {
  const options = { node: provider.url, keys: generateOwnerKeys(), state: process.env.DATABASE, name: "team" };
  await editDocument(await createStream(options), "page", (doc) => doc.getText().insert(0, "hello"));
  expect((await readDocument(await createStream(options), "page")).getText().toString()).toBe("hello");
});

test("better-sqlite3: a folder remembers a message id", async ({ provider }, testInfo) => {
  const storage = { path: testInfo.outputPath("bot") };
  const texts = [];
  for (const round of [1, 2]) {
    const remuda = await connect(provider.url, { storage });
    const chat = await remuda.messages("chat", { through: "now" });
    await (await chat.append("once", { messageId: "07".repeat(32) })).durable;
    if (round === 2) for await (const { data } of chat) texts.push(data);
    await remuda.close();
  }
  expect(texts).toEqual(["once"]);
});

function Chat({ url, latest }) {
  const { value: remuda } = useConnection(() => connect(url), [url]);
  Object.assign(latest, { remuda, chat: useMessages(remuda, "chat"), access: useAccess(remuda) });
  return null;
}

test("React: the hooks connect, list and append", async ({ provider }) => {
  const latest = {};
  const root = renderer.create(createElement(Chat, { url: provider.url, latest }));
  await expect.poll(() => Boolean(latest.remuda), PATIENCE).toBe(true);
  await (await latest.chat.append("hello")).durable;
  await expect.poll(() => latest.chat.messages.map(({ data }) => data), PATIENCE).toEqual(["hello"]);
  root.unmount();
});
