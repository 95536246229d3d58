/** `remuda host`, `remuda dev` and `startProvider`, with and without the platform package. */
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "remuda";
import { startProvider } from "remuda/testing/node";
import { WebSocket } from "ws";
import { openTopics, publish, type TopicsWindow } from "../support/backend.js";
import { follow, put } from "../support/hosted.js";
import { servePackage } from "../support/package.js";
import { INSTALL_COMMAND, linkPlatformPackage, VERSION } from "../support/platform-package.js";
import { freePort } from "../support/ports.js";
import { expect, type Program, type Programs, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const HOST = [...REMUDA, "host", "--data", "data", "--listen", "127.0.0.1:0"];

const dev = async (programs: Programs, env: object, ...flags: string[]): Promise<Program> =>
  programs.start([...REMUDA, "dev", "--port", String(await freePort()), ...flags], undefined, env);

const isListening = (url: string): Promise<boolean> =>
  fetch(url).then(
    () => true,
    () => false,
  );

const nativePid = ({ folder }: Programs): number =>
  Number.parseInt(
    readdirSync(join(folder, ".remuda-private/dev")).find((name) => name.endsWith(".native")),
    10,
  );

test("host passes on flags, help and exit codes", async ({ programs }) => {
  const env = linkPlatformPackage(programs);
  expect(await programs.run([...REMUDA, "host", "--help"], env)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("--trust-proxy"),
  });
  expect(await programs.run([...HOST, "--unknown"], env)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("--unknown"),
  });
  expect(await programs.run(HOST, { ...env, REMUDA_OPERATOR_TOKEN: "" })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("REMUDA_OPERATOR_TOKEN"),
  });
});

test("host passes on signals, and its provider never outlives it", async ({ programs }) => {
  const env = linkPlatformPackage(programs);
  const ends = [
    ["SIGTERM", [0, null]],
    ["SIGINT", [0, null]],
    ["SIGUSR2", [null, "SIGUSR2"]],
    ["end of input", [0, null]],
    ["SIGKILL", [null, "SIGKILL"]],
  ] as const;
  for (const [end, expected] of ends) {
    const flags = end === "end of input" ? ["--stop-on-stdin-close"] : [];
    const { child, url } = await programs.start([...HOST, ...flags], undefined, env);
    // A service manager gives a server no input.
    if (end !== "end of input") child.stdin.end();
    expect((await fetch(`${url}/health`)).status).toBe(200);
    // The provider shares the output pipes, so they close only when it has ended too.
    const closed = once(child, "close");
    if (end === "end of input") child.stdin.end();
    else child.kill(end);
    expect(await closed, end).toEqual(expected);
    expect(await isListening(url), end).toBe(false);
  }
});

test("a missing platform package, or one of another version, is refused with the fix", async ({ programs }) => {
  expect(await programs.run(HOST)).toMatchObject({ code: 3, stderr: expect.stringContaining(INSTALL_COMMAND) });
  const env = linkPlatformPackage(programs, "0.0.1");
  for (const command of [HOST, [...REMUDA, "dev", "--port", "0"]]) {
    expect(await programs.run(command, env)).toMatchObject({
      code: 3,
      stderr: expect.stringContaining(`version 0.0.1, but remuda has version ${VERSION}. Run \`${INSTALL_COMMAND}\``),
    });
  }
});

test("dev serves topics, Watchtower and BPS to a browser", async ({ page, programs }) => {
  const flags = ["--pages", join(ROOT, "www/dist"), "--feed-backlog", "3"];
  const { url } = await dev(programs, linkPlatformPackage(programs), ...flags);
  await page.goto(`${url}/watchtower.html`);
  await expect(page.getByTestId("stored")).toHaveAttribute("data-item", "3");

  await page.goto(`${url}/bps.html`);
  await expect(page.getByTestId("state")).toHaveAttribute("data-state", "open");
  await expect(page.getByTestId("standing")).toHaveAttribute("data-sender", "open");
  await page.getByTestId("publish-text").fill("a broadcast");
  await page.getByTestId("publish-send").click();
  await expect(page.getByTestId("item").first()).toContainText("a broadcast");
  const [refusal] = await once(new WebSocket(`${url}/bps/direct`, { origin: "https://other.example" }), "error");
  expect(refusal.message).toContain("403");

  await openTopics(page, (await programs.own(servePackage())).url, url, [1]);
  const received = page.evaluate(async () => {
    for await (const { content } of (window as unknown as TopicsWindow).topics.messages())
      return new TextDecoder().decode(content);
  });
  await publish(url, 1, ["a message"]);
  expect(await received).toBe("a message");
});

test("without the platform package, dev names each missing protocol", async ({ page, programs }) => {
  const server = await dev(programs, {});
  const named = (protocol: string): string =>
    `Serving ${protocol} needs the platform package. Run \`${INSTALL_COMMAND}\`.`;
  // The page has another origin, as under a bundler's server.
  await page.goto((await programs.own(servePackage())).url);
  const answers = await page.evaluate(async (url) => {
    const post = (path: string, type: string): Promise<Response> =>
      fetch(url + path, { method: "POST", headers: { "content-type": type } });
    const topics = await post("/xmtp.backend.v1.QueryService/Query", "application/grpc-web+proto");
    await post("/watchtower/prices/get_key_history", "application/cbor");
    const feed = await post("/watchtower/prices/get_since", "application/cbor");
    const { code, reason } = await new Promise<CloseEvent>((resolve) => {
      new window.WebSocket(`${url.replace("http", "ws")}/bps/direct`).onclose = resolve;
    });
    return [
      [topics.headers.get("grpc-status"), topics.headers.get("grpc-message")],
      [feed.status, (await feed.json()).message],
      [code, reason],
    ];
  }, server.url);
  const messages = ["gRPC-Web topics", "Watchtower", "BPS"].map(named);
  expect(answers).toEqual(["12", 501, 1008].map((status, index) => [status, messages[index]]));
  await expect.poll(() => server.output.match(/Serving .*tgz`\./g)).toEqual(messages);
  expect((await programs.run([...REMUDA, "dev", "--port", "0", "--feed-rate", "1"])).stderr).toContain(messages[1]);
});

test("one data folder opens with and without the platform package, also after kill -9", async ({ programs }) => {
  const native = linkPlatformPackage(programs);
  const written: string[] = [];
  for (const env of [{}, native, {}, native]) {
    const server = await dev(programs, env, "--class", "standard");
    const remuda = await connect(server.url);
    written.push(`record ${written.length}`);
    await put(remuda, written.at(-1));
    const { texts } = follow(remuda);
    await expect.poll(() => texts).toEqual(written);
    await remuda.close();
    await server.end();
  }
});

test("dev waits for the provider of a killed dev, and ends when its own provider crashes", async ({ programs }) => {
  const env = linkPlatformPackage(programs);
  const killed = await dev(programs, env);
  const orphan = nativePid(programs);
  process.kill(orphan, "SIGSTOP");
  await killed.end();
  const resumed = new Promise((resolve) => setTimeout(() => resolve(process.kill(orphan, "SIGCONT")), 1_500));
  const [server] = await Promise.all([dev(programs, env), resumed]);

  const closed = once(server.child, "close");
  process.kill(nativePid(programs), "SIGKILL");
  expect(await closed).toEqual([3, null]);
  expect(server.output).toContain("The provider ended with SIGKILL");
});

test("startProvider finds the platform package, and kill() is still a crash", async ({ programs }) => {
  const before = { ...process.env };
  programs.cleanups.push(() => {
    delete process.env.NODE_PATH;
    Object.assign(process.env, before);
  });
  Object.assign(process.env, linkPlatformPackage(programs), { REMUDA_DEV_PROVIDER: "", PATH: "" });
  writeFileSync(join(programs.folder, "index.html"), "page");
  const provider = await programs.own(startProvider({ pages: programs.folder }));
  for (const path of ["/demo/watchtower", "/remuda.js", "/"])
    expect((await fetch(provider.url + path)).status, path).toBe(200);

  const remuda = await programs.own(connect(provider.options));
  const kinds: string[] = [];
  const read = async (): Promise<void> => {
    for await (const item of remuda.subscribe({ lanes: "all", verification: "full-stream" })) {
      if (kinds.push(item.kind === "transition" ? item.transition : item.kind) === 2) return;
    }
  };
  const reading = read();
  await expect.poll(() => remuda.status.subscriptions[0]?.state).toBe("live");
  await provider.write(provider.lanes[0].id, "before");
  await expect.poll(() => kinds).toEqual(["record"]);
  await provider.restart();
  await expect.poll(() => kinds).toEqual(["record", "void"]);
  await reading;
});
