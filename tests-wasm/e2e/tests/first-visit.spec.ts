/** What a visitor of a self-hosted stream waits for, and what it downloads. */
import { randomBytes } from "node:crypto";
import { chromium } from "@playwright/test";
import { Packer, unpack } from "remuda/pack";
import { LAUNCH_OPTIONS } from "../../support/machine.mjs";
import { put } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { Teammate } from "../support/team.js";
import { startVisitors } from "../support/visitors.js";

for (const kind of ["standard", "fast"])
  test(`a first record of a ${kind} stream waits for no session, and the module for no grant`, async ({
    programs,
    context,
  }) => {
    const { hosted, visit } = await startVisitors(programs, context, { class: kind });
    const writer = await hosted.join("writer");
    await put(writer, "early");
    const { page, run, line } = await visit({ page: "team.html" });
    const downloads = Promise.all([page.waitForRequest(/\.wasm$/), page.waitForEvent("worker")]);
    await page.route("**/access", (route) => downloads.then(() => route.continue()));
    line.holdSockets(true);
    const next = () =>
      run(async () => {
        window.items ??= (await team.connection())
          .subscribe({ lanes: ["chat"], from: "start" })
          [Symbol.asyncIterator]();
        for (;;) {
          const { value } = await items.next();
          if (value.record === "application") return new TextDecoder().decode(value.payload);
        }
      });
    expect(await next()).toBe("early");
    await put(writer, "between");
    line.holdSockets(false);
    expect(await next()).toBe("between");
    await put(writer, "live");
    expect(await next()).toBe("live");
  });

test("frames are compressed, large ones pass, and a large document reopens from the disk", async ({
  programs,
  browserName,
}) => {
  test.skip(browserName !== "chromium", "Chromium stores large values in files, but only for a profile on the disk");
  const context = await programs.own(chromium.launchPersistentContext(`${programs.folder}/profile`, LAUNCH_OPTIONS));
  const { visit } = await startVisitors(programs, context);
  const [writer, reader] = [await visit({ page: "team.html" }), await visit({ page: "team.html" })];
  await Promise.all([writer.sync(), reader.sync()]);
  const long = randomBytes(100_000).toString("hex");
  await writer.type(long);
  await reader.sees(long);
  const costs = [];
  for (let count = 1; count <= 9; count++) {
    const before = reader.line.bytesDown;
    await writer.type("x");
    await reader.run(
      (length) => team.until(() => team.provider.durableDoc.getText().length === length),
      long.length + count,
    );
    costs.push(reader.line.bytesDown - before);
  }
  // Two deliveries and a checkpoint have about 1,300 bytes.
  expect(costs.sort((one, other) => one - other)[4]).toBeLessThan(640);
  await writer.offline();
  expect(await writer.reload()).toBe(`${long}xxxxxxxxx`);
});

test("a stored document shows before the module has loaded, and only to its user", async ({ programs, context }) => {
  const { hosted } = await startVisitors(programs, context);
  const page = await context.newPage();
  const member = new Teammate(page, null);
  const visit = async (value: string) => {
    await context.addCookies([{ name: "user", value, url: hosted.url }]);
    await page.goto(`${hosted.url}/team.html?access=/access`);
  };
  await visit("alice");
  await member.sync();
  await member.type("stored");

  let release: () => void;
  let released: Promise<void>;
  await context.route("**/*.wasm", (route) => released.then(() => route.continue()));
  released = new Promise((resolve) => (release = resolve));
  await visit("alice");
  await member.run(() => void team.open());
  await member.sees("stored");
  await member.run(() => team.text.insert(6, " and early"));
  release();
  await member.run(() => team.provider.whenDurable());
  expect(await member.run(() => team.provider.durableDoc.getText().toJSON())).toBe("stored and early");

  await visit("bob");
  expect(await member.run(() => team.open("page", { connect: false }).whenLoaded.then(() => team.text.toJSON()))).toBe(
    "",
  );
});

test("packed payloads reach another user whole and in order", async ({ programs, context }) => {
  const { hosted } = await startVisitors(programs, context, { class: "standard" });
  const packer = new Packer(await hosted.join("writer"), { lane: "log" });
  const lines = Array.from({ length: 3_000 }, (_, number) => `line ${number} `.repeat(5));
  const tickets = new Set(await Promise.all(lines.map((line) => packer.append(line))));
  expect(tickets.size).toBeLessThan(5);
  const read = [];
  for await (const item of (await hosted.join("reader")).subscribe({ lanes: ["log"] })) {
    if (item.record === "application") read.push(...unpack(item.payload).map((part) => new TextDecoder().decode(part)));
    if (read.length >= lines.length) break;
  }
  expect(read).toEqual(lines);
});
