import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { connect } from "remuda";
import { startProvider } from "remuda/testing/node";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { createApp } from "./server.js";

test("a viewer reads, and writes only after an admin has changed the role", async (t) => {
  const provider = await startProvider();
  /** @type {import("remuda").Remuda[]} */
  const clients = [];
  t.after(() => Promise.all(clients.map((client) => client.close())).then(() => provider.close()));
  const app = createApp(provider.owner);
  const url = await provider.serveAccess((request) => app.request("/api/access", request));
  /** Asks as the application's own page does. @type {(method: string, path: string, cookie?: string) => Promise<Response>} */
  const api = async (method, path, cookie = "") =>
    app.request(path, { method, headers: { cookie, origin: "http://localhost" } });

  /** @param {string} user */
  async function signIn(user) {
    const { headers } = await api("POST", `/api/sign-in/${user}`);
    const [cookie, token = ""] = /session=([^;]+)/.exec(headers.get("set-cookie") ?? "") ?? assert.fail("no cookie");
    const remuda = await connect(url, { token });
    clients.push(remuda);
    const notes = new RemudaProvider(remuda, "notes", new Y.Doc());
    t.after(() => notes.doc.destroy());
    return {
      notes,
      access: await remuda.access(),
      chat: await remuda.messages("chat", { parse: String }),
      put: (/** @type {string} */ path) => api("PUT", path, cookie),
    };
  }
  const [alice, carol] = [await signIn("alice"), await signIn("carol")];
  await assert.rejects(connect(url, { token: "stranger" }), { code: "client/access-denied" });

  const received = new Promise((resolve) => carol.notes.doc.once("update", resolve));
  alice.notes.doc.getText().insert(0, "Agenda");
  await received;
  assert.equal(carol.notes.doc.getText().toString(), "Agenda");

  await alice.chat.append("Hello");
  const { value } = await carol.chat[Symbol.asyncIterator]().next();
  assert.deepEqual([value.author, value.data], ["alice", "Hello"]);
  await assert.rejects((await carol.chat.append("Hi")).durable, { code: "provider/verb-denied" });
  assert.equal((await carol.put("/api/roles/carol/editor")).status, 403);

  await Promise.all([once(carol.access, "change"), alice.put("/api/roles/carol/editor")]);
  assert.equal(carol.access.role, "editor");
  await (await carol.chat.append("Hi")).durable;
});
