/** The addresses that an access endpoint takes and gives. `e2e/tests/addresses.spec.ts` has the real provider and browser. */
import { captivePortal } from "../support/middleboxes.js";
import { openDocument, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const SIGN_IN = /^client\/access-denied.*redirects, probably to a sign-in page/;

test("a redirect to a sign-in page counts as a 401", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const device = team.device("alice");
  const remuda = await device.open().imports.remuda.connect("/access");
  await put(remuda, "before");
  const failures: string[] = [];
  remuda.addEventListener("failure", ({ detail: { failure } }) => failures.push(`${failure.code} ${failure.meaning}`));

  const portal = captivePortal(world, team.url, 302, { location: "/login" });
  // The stored answer must not open for a visitor who is signed out.
  expect(await refusal(device.open().imports.remuda.connect("/access"))).toMatch(SIGN_IN);
  await team.admin.revokeGrants();
  await world.eventually(() => expect(failures).toContainEqual(expect.stringMatching(SIGN_IN)));
  portal.remove();
  await put(remuda, "after the sign-in");
});

test("the owner is told of a sign-in page in front of the provider", async (world) => {
  const team = await startTeam(world);
  captivePortal(world, team.provider.url, 302, { location: "/login" });
  expect(await refusal(team.admin.read())).toMatch(/^admin\/unreachable.*redirects.*sign-in page/);
});

test("a public page that is sent to a private address names the missing flag", async (world) => {
  const team = await startTeam(world);
  const [site, { accessHandler }] = ["https://app.example", team.server.imports.admin];
  team.server.serve(site, accessHandler({ stream: team.admin, authorize: () => ({ user: "alice" }) }));
  const { connect } = world.device("alice", site).open().imports.remuda;
  expect(await refusal(connect("/access"))).toMatch(/^client\/access-invalid.*127\.0\.0\.1.*--url/);
});

test("a page keeps a `node` of its own origin, whatever the provider's public address is", async (world) => {
  const team = await startTeam(world);
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      response.headers.set("remuda-url", "https://provider.example");
      return response;
    },
  }));
  const { generateHolderKey, generateMemberKey } = team.node.imports.remuda;
  const hex = ({ publicKey }) => Buffer.from(publicKey).toString("hex");
  const body = JSON.stringify({ holderKey: hex(await generateHolderKey()), memberKey: hex(await generateMemberKey()) });
  const nodeFor = async (origin: string) => {
    const headers = { "content-type": "application/json", authorization: "Bearer alice", origin };
    return (await (await team.node.realm.scope.fetch(`${team.url}/access`, { method: "POST", headers, body })).json())
      .node;
  };
  expect([await nodeFor(team.provider.url), await nodeFor(team.url)]).toEqual([
    team.provider.url,
    "https://provider.example",
  ]);
});

test("`origins` takes a wildcard for subdomains", async (world) => {
  const team = await startTeam(world);
  const handler = (origin: string) =>
    team.server.imports.admin.accessHandler({ stream: team.admin, authorize: () => null, origins: [origin] });
  const isAllowed = async (origin: string) => {
    const answer = await handler("https://*.example.com")(
      new Request(team.url, { method: "OPTIONS", headers: { origin } }),
    );
    return answer.headers.get("access-control-allow-origin") === origin;
  };
  for (const origin of ["https://a.example.com", "https://a.b.example.com"]) expect(await isAllowed(origin)).toBe(true);
  for (const origin of [
    "https://example.com",
    "https://aexample.com",
    "http://a.example.com",
    "https://a.example.com:8443",
    "https://a.example.com.other.test",
    "null",
  ])
    expect(await isAllowed(origin), origin).toBe(false);
  for (const pattern of ["https://*", "https://*.com", "https://a.*.example.com", "https://*example.com"])
    expect(() => handler(pattern), pattern).toThrow("wildcard");
});

test("a document on a standard stream says that it needs a fast one", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const { imports } = team.device("alice").open();
  const page = openDocument(imports, imports.remuda.connect("/access")).type("draft");
  const messages = await Promise.all([refusal(page.whenSynced), refusal(page.whenDurable())]);
  for (const message of [...messages, page.error.message]) expect(message).toContain('`class: "fast"`');
});
