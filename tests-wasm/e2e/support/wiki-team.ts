/** A team wiki, started as its documentation says: a self-hosted provider and the wiki server. */
import { join } from "node:path";
import { mergeTests } from "@playwright/test";
import { freePort } from "./ports.js";
import { test as withPrograms } from "./programs.js";
import { ROOT } from "./root.js";
import { type Member, test as withMembers } from "./wiki.js";

interface TeamWiki {
  url: string;
  ownerLink: string;
  /** Kills both programs. */
  stop(): Promise<unknown>;
  start(): Promise<unknown>;
  startProvider(): Promise<unknown>;
  /** Pauses or resumes the provider. Its connections stay open. */
  signalProvider(signal: "SIGSTOP" | "SIGCONT"): void;
  startServer(): Promise<unknown>;
  /** Runs the server's command with more flags, to its end. */
  run(...flags: string[]): Promise<{ code: number | string; stdout: string; stderr: string }>;
  stopServer(): Promise<unknown>;
  recover(...flags: string[]): Promise<{ code: number | string; stdout: string }>;
  /** Starts the server again with more flags, and returns its output. */
  restartServer(flags: string[], env?: object): Promise<string>;
  join(name: string, link: string): Promise<Member>;
  /** Opens a link in a new browser, and waits for the wiki. */
  open(link: string): Promise<Member>;
}

export const test = mergeTests(withPrograms, withMembers).extend<{ team: TeamWiki }>({
  team: async ({ programs, visit }, use) => {
    const port = String(await freePort());
    const url = `http://127.0.0.1:${port}`;
    const host = await programs.host(["--origin", url]);
    const flags = ["--provider", host.url, "--data", "wiki", "--port", port];
    const command = [process.execPath, join(ROOT, "www/server/main.mjs"), ...flags];
    let server = await programs.start(command, /The wiki is at/);
    await use({
      url,
      ownerLink: /\S+#invite=\S+/.exec(server.output)?.[0] ?? "",
      stop: () => Promise.all([host.end(), server.end()]),
      start: () => host.start().then(() => server.start()),
      startProvider: () => host.start(),
      signalProvider: (signal) => void host.child.kill(signal),
      startServer: () => server.start(),
      stopServer: () => server.end(),
      run: (...more) => programs.run([...command, ...more]),
      recover: (...more) => programs.run([...command, "--recover", ...more]),
      async restartServer(more, env) {
        await server.end();
        server = await programs.start([...command, ...more], /The wiki is at/, env);
        return server.output;
      },
      async open(link) {
        const member = await visit(link);
        await member.connected();
        return member;
      },
      async join(name, link) {
        const member = await visit(link);
        await member.part("my-name").fill(name);
        await member.page.keyboard.press("Enter");
        await member.connected();
        return member;
      },
    });
  },
});
