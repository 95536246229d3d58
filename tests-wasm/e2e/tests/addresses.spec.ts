/** Public and private addresses, wildcard origins and redirects, with the real provider and a real browser. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { connect, generateHolderKey, generateMemberKey } from "remuda";
import { put, startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";

async function serve(programs: Programs, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("pages get the public address, while the server uses only the private one", async ({ programs }) => {
  // Nothing listens at this address.
  const url = "https://localhost:1/remuda";
  const { admin } = await startHosted(programs, { encrypted: true, authors: true }, ["--url", url]);
  const [holder, member] = [await generateHolderKey(), await generateMemberKey()];
  const answer = await admin.access({ user: "alice", holderKey: holder.publicKey, memberKey: member.publicKey });
  expect([answer.node, answer.endpoint]).toEqual([url, undefined]);
  await admin.removeMember("alice");
  await put(await programs.own(admin.connect()), "from the server");
});

test("a wildcard origin admits the pages of subdomains", async ({ programs, page }) => {
  const other = await serve(programs, (_, response) => response.end());
  const port = new URL(other).port;
  const { host } = await startHosted(programs, {}, ["--origin", `http://*.localhost:${port}`]);
  const reads = async (name: string) => {
    await page.goto(`http://${name}:${port}/`);
    return page.evaluate((url) => fetch(url).then(Boolean, () => false), `${host.url}/health`);
  };
  expect([await reads("acme.localhost"), await reads("eu.acme.localhost")]).toEqual([true, true]);
  expect(await reads("localhost")).toBe(false);
});

test("a page reports a redirect to a sign-in page on another site", async ({ programs, page }) => {
  const team = await startHosted(programs);
  const location = await serve(programs, (_, response) => response.end("<h1>Sign in</h1>"));
  team.redirect = location;
  await page.goto(`${team.url}/editors.html?editor=status`);
  await expect(page.locator("main")).toContainText(/client\/access-denied.*sign-in page/);
});

test("a redirect is followed, and only an access endpoint may be at its end", async ({ programs }) => {
  const team = await startHosted(programs);
  const site = await serve(programs, ({ url, method }, response) => {
    const [, status, target] = url.split("/");
    if (url === "/login") response.writeHead(method === "GET" ? 200 : 405).end("<h1>Sign in</h1>");
    else response.writeHead(Number(status), { location: target ? `${team.url}/${target}` : "/login" }).end();
  });
  for (const status of [302, 303, 307]) await expect(connect(`${site}/${status}`)).rejects.toThrow("sign-in page");
  // A redirect to another origin drops the token, so this is the endpoint's own refusal.
  await expect(connect(`${site}/308/access`, { token: "alice" })).rejects.toThrow("HTTP 401");
});
