/** The database of each release's Rust crate opens whole with today's crate. */
import { join } from "node:path";
import { test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { team } from "../release/host.js";
import { interceptPolls } from "../release/network.js";
import { type RustExpected, RustPage, STORED, startRustServer } from "../release/rust.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";

for (const release of releasesWith("rust")) {
  test(`${release}: a Rust page keeps its records and keys, and sends its appends once`, async ({ deploy }) => {
    const from = join(FIXTURES, release, "rust");
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    await deployment.host();
    await startRustServer(deployment);
    const alice = new RustPage(deployment.page, deployment.origin);

    const network = await interceptPolls(deployment.page, "down");
    await alice.connect("long-poll");
    await alice.shows(STORED);
    expect(alice.keys).toEqual(readManifest<RustExpected>(from).expected);
    expect(await alice.unsent()).toBe(3);
    await network.end();

    await alice.connect("default");
    await alice.put("chat", "last");
    await alice.put("new", "last");
    await alice.shows([...STORED, "unanswered", "unsent", "last"]);
    expect(await alice.unsent()).toBe(0);

    const otherPage = await deployment.otherBrowser();
    const [signed, kept] = [await deployment.signed(otherPage), await deployment.kept(otherPage)];
    expect(await signed.chat(team("reader"), "last")).toEqual([
      ["mallory", STORED[0]],
      ["bob", STORED[1]],
      ...[STORED[2], "unanswered", "unsent", "last"].map((text) => ["alice", text]),
    ]);
    const records = await kept.records(team("reader"), "new", "last");
    expect(records.map((record) => record.at(-1))).toEqual(["in a new lane", "last"]);
  });
}
