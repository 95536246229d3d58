/** The `erasures` fixture: the owner's orders at the provider, in the owner's state and on a device. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { inStream, startAccessServer, stream, team } from "./host.js";
import { browserBytes, folderBytes, statesWith } from "./stored.js";
import { createTeam } from "./team-stream.js";

export const STREAMS = { team, log: inStream("log") };
export const SECRET = "The password is hunter2.";
/** The messages that stay. The erased one lies between them. */
export const KEPT = ["first", "third"];
/** The stored items of a device that has read the erasure of a message and of its file. */
export const ERASED_ITEMS = ["first", "erased", "third", "erasure-order", "erasure-order"];
export const DELETED = { text: "", code: "client/history-missing" };

/** The first bytes of an order (`spec/ERASURE.md`). */
const ORDER = Buffer.from("a7455201", "hex");

export type ErasuresExpected = Awaited<ReturnType<typeof captureErasures>>;

export async function captureErasures(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, origin, programs } = deployment;
  const host = await deployment.host();
  await createTeam(deployment, "--encrypted --authors");
  await stream(deployment, "create log --class standard --encrypted --authors");
  await startAccessServer(deployment);
  const otherPage = await deployment.otherBrowser();
  const other = await deployment.signed(otherPage);
  const otherLists = await deployment.lists(otherPage);
  const access = await deployment.access();
  const signed = await deployment.signed();
  const lists = await deployment.lists();

  const files = {};
  const positions = {};
  for (const [name, member] of Object.entries(STREAMS)) {
    const file = await other.upload(member("bob"), SECRET, 1);
    await otherLists.say(member("bob"), KEPT[0], { text: SECRET, file }, KEPT[1]);
    for (const user of ["alice", "carol"]) {
      const read = await lists.read(member(user));
      positions[name] = read.positions[1];
      expect(await signed.download(member(user), file)).toBe(SECRET);
    }
    files[name] = file;
  }
  await other.write(team("bob"), "complaint", SECRET, "whenArchived");
  await other.write(team("bob"), "menu", "Soup", "whenArchived");
  for (const user of ["alice", "carol"]) expect(await access.text(team(user), "complaint")).toBe(SECRET);

  await host.end("SIGTERM");
  cpSync(join(programs.folder, "provider"), join(programs.folder, "earlier"), { recursive: true });
  await host.start();
  for (const name in STREAMS) await stream(deployment, `erase ${name} ${positions[name]} --files --yes`);
  await stream(deployment, "delete-document team complaint --yes");

  // Alice returns, and Carol does not.
  for (const member of Object.values(STREAMS)) {
    await lists.read(member("alice"));
    expect(await lists.stored(member("alice"))).toEqual(ERASED_ITEMS);
  }
  expect(await lists.failure(team("alice"), "complaint")).toEqual(DELETED);
  const expected = { files, orders: await deployment.operator().countOrders() };
  expect(expected.orders).not.toContain(0);

  await saveBrowser(fixture, page, origin);
  await host.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider", "earlier"], expected);
  expect(folderBytes(fixture, "provider").includes(ORDER)).toBe(true);
  expect(folderBytes(fixture, "earlier").includes(ORDER)).toBe(false);
  expect(browserBytes(fixture).includes(ORDER)).toBe(true);
  expect(browserBytes(fixture).toString()).toMatch(/"listed":[1-9]/);
  for (const field of ["erasedMessages", "erasedFiles", "appliedErasures"])
    expect(statesWith(fixture, field), field).toHaveLength(2);
  expect(statesWith(fixture, "deletedAtMs")).toHaveLength(1);
  return expected;
}
