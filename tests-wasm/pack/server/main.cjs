/** A CommonJS server that admits a member, edits a document, audits a file and removes the member: main.cjs AUDIT_FILE */
const { readFileSync } = require("node:fs");
const { createServer } = require("node:http");
const Y = require("yjs");
const { connect } = require("remuda");
const { accessHandler, createStream, generateOwnerKeys } = require("remuda/admin");
const { audit } = require("remuda/verify");
const { RemudaProvider } = require("remuda/yjs");
const { editDocument } = require("remuda/yjs/keeper");

async function main() {
  const { REMUDA_URL: node, REMUDA_OPERATOR_TOKEN: token, STATE: state } = process.env;
  const stream = await createStream({ node, token, state, keys: generateOwnerKeys(), name: "team" });
  const access = accessHandler({ stream, authorize: () => ({ user: "alice" }) });
  const server = createServer(async (request, response) => {
    const { method, headers } = request;
    const answer = await access(new Request("http://localhost", { method, headers, body: request, duplex: "half" }));
    response.writeHead(answer.status).end(await answer.text());
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${server.address().port}`;

  const writer = new RemudaProvider(connect(url), "notes", new Y.Doc());
  writer.doc.getText().insert(0, "Hello");
  await writer.whenDurable();
  await editDocument(stream, "notes", (doc) => doc.getMap("meta").set("title", new Y.Text("Notes")));
  const reader = new RemudaProvider(connect(url), "notes", new Y.Doc());
  await reader.whenSynced;
  const { verdict } = await audit(readFileSync(process.argv[2]));
  await stream.removeMember("alice");
  const refusal = await connect(url).catch(({ code }) => code);
  console.log(reader.doc.getMap("meta").toJSON().title, reader.doc.getText().toString(), verdict, refusal);
  process.exit();
}

main();
