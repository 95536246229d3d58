/** `remuda dev` and the command line around it. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { connect } from "remuda";
import { readStream } from "remuda/admin";
import { test as withProvider } from "remuda/testing/playwright";
import { WebSocket } from "ws";
import { follow, put } from "../support/hosted.js";
import { linkPlatformPackage } from "../support/platform-package.js";
import { expect, PROVIDER, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const ENVIRONMENTS = { WebAssembly: () => ({}), "platform package": linkPlatformPackage };

for (const [name, environment] of Object.entries(ENVIRONMENTS)) {
  test(`${name}: its folder survives kill -9, is used by one process at a time, and opens with either provider`, async ({
    programs,
  }) => {
    writeFileSync(join(programs.folder, "index.html"), "page");
    const env = environment(programs);
    const dev = await programs.start([...REMUDA, "dev", "--port", "0", "--class", "standard"], undefined, env);
    await put(await programs.own(connect(dev.url)), "kept");
    const refused = async (...flags: string[]) => (await programs.run([...REMUDA, "dev", ...flags], env)).stderr;
    expect(await refused("--port", "0")).toContain(`Process ${dev.child.pid} is using .remuda-private/dev`);
    expect(await refused("--port", new URL(dev.url).port)).toContain("pass --port");
    const status = async (path: string, headers = {}) =>
      (await once(get(dev.url + path, { headers }), "response"))[0].resume().statusCode;
    const statuses = [
      status("/"),
      status("/.remuda-private/dev/.env.provider.redb"),
      status("/%2eremuda-private/dev/%2eenv.provider.redb"),
      status("/", { host: "other.example" }),
    ];
    expect(await Promise.all(statuses)).toEqual([200, 404, 404, 403]);
    expect((await once(new WebSocket(`${dev.url}/cbqs`, { origin: "https://other.example" }), "close"))[0]).toBe(1008);
    await dev.end();
    expect(await refused("--port", "0", "--class", "fast")).toContain("already holds an encrypted standard stream");
    expect(await refused("--port", "0", "--control")).toContain("Pass another --data");
    const otherEnv = name === "WebAssembly" ? linkPlatformPackage(programs) : {};
    const other = await programs.start([...REMUDA, "dev", "--port", "0"], undefined, otherEnv);
    const reader = await programs.own(connect(other.url));
    const { texts } = follow(reader);
    await expect.poll(() => texts).toEqual(["kept"]);
  });

  test(`${name}: it serves a page with an inline script, names bad input, and stops cleanly`, async ({
    page,
    programs,
  }) => {
    const env = environment(programs);
    const refused = (...flags: string[]) => programs.run([...REMUDA, "dev", "--port", "0", ...flags], env);
    expect(await refused("--unknown")).toMatchObject({
      code: 3,
      stderr: expect.stringMatching(/^remuda: .*'--unknown'.*Usage: remuda dev/s),
    });
    expect((await refused("--encrypted", "--writer", "1")).stderr).toContain("Leave out --writer");
    const dev = await programs.start(
      [...REMUDA, "dev", "--port", "0", "--pages", join(ROOT, "examples/feed")],
      undefined,
      env,
    );
    await page.goto(dev.url);
    await page.getByRole("button").click();
    await expect(page.locator("pre")).toContainText("Verified: Hello");
    await page.close();
    expect(await (await fetch(`${dev.url}/demo/info`)).json()).toMatchObject({ endpoint: `${dev.url}/cbqs` });
    for (const mebibytes of [6, 17]) {
      const { status } = await fetch(`${dev.url}/cbqs`, { method: "POST", body: new Uint8Array(mebibytes << 20) });
      expect(status, `${mebibytes} MiB`).toBe(413);
    }
    // The provider refuses these before it has read them, which must not crash the server.
    for (let count = 0; count < 10; count++) {
      const { ok } = await fetch(`${dev.url}/access`, { method: "POST", body: new Uint8Array(12 << 20) });
      expect(ok).toBe(false);
    }
    await dev.end("SIGTERM");
    expect(dev.child.exitCode).toBe(0);
    expect(dev.output).toContain(
      `remuda dev listening on ${dev.url}\nIt serves an encrypted fast stream from .remuda-private/dev. Press Ctrl-C to stop.\n`,
    );
  });
}

test("its records have a verified author, and its stream has the given settings", async ({ programs }) => {
  const { url } = await programs.dev("--retention-ms", "60000", "--max-lanes", "100");
  const writer = await programs.own(connect(url));
  await put(writer, '"signed"');
  const reader = await programs.own(connect(url.replace("127.0.0.1", "localhost")));
  const authors = [];
  for await (const { author } of await reader.messages("chat", { through: "now" })) authors.push(author);
  expect(authors).toEqual(["developer"]);
  const { stream } = await readStream({ node: url, streamId: writer.setup.options.streamId });
  expect(stream).toMatchObject({ encrypted: true, config: { retentionMs: 60_000n, maxLanes: 100 } });
});

test("demo mode warns about an address that other machines can reach", async ({ programs }) => {
  // A file in the data folder's place stops each before it serves anything.
  writeFileSync(join(programs.folder, "file"), "");
  for (const command of [
    [...REMUDA, "dev"],
    [PROVIDER, "serve"],
  ]) {
    expect((await programs.run([...command, "--data", "file", "--listen", "0.0.0.0:0"])).stderr).toContain(
      "WARNING: DEMO MODE",
    );
  }
});

test("every command answers --help and --version", async ({ programs }) => {
  const names = (await programs.run([...REMUDA, "--help"])).stdout.match(/(?<=^ {2}remuda )\w+/gm);
  expect(names).toEqual(
    expect.arrayContaining(["dev", "host", "keygen", "stream", "grant", "audit", "inspect", "tail"]),
  );
  for (const command of [
    REMUDA,
    ...names.map((name) => [...REMUDA, name]),
    [PROVIDER],
    [PROVIDER, "serve"],
    [PROVIDER, "host"],
  ]) {
    expect(await programs.run([...command, "--help"])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/usage: remuda/i),
    });
    expect(await programs.run([...command, "--version"])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/\d+\.\d+\.\d+/),
    });
  }
});

withProvider.describe("the Playwright fixture", () => {
  withProvider.use({ providerOptions: { class: "standard" } });
  withProvider("starts a provider with the test's options", async ({ provider }) => {
    const remuda = await connect(provider.url);
    expect(await put(remuda, "hello").finally(() => remuda.close())).toMatchObject({
      durable: true,
      brokerEpoch: null,
    });
  });
});

test("it does not serve a data folder among its pages", async ({ programs }) => {
  for (const name of ["index.html", "data.json"]) writeFileSync(join(programs.folder, name), "page");
  const { url } = await programs.dev("--data", "data");
  writeFileSync(join(programs.folder, "data/secret"), "secret");
  const paths = ["/", "/data.json", "/data/secret", "/%64ata/secret", "/data/secret?a=%2f..%2f..%2f"];
  const responses = await Promise.all(paths.map((path) => fetch(url + path)));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 404, 404, 404]);
});
