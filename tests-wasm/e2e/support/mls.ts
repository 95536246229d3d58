/** A group member in a page, through the public API. */
import type { Page } from "@playwright/test";
import type { MlsClient, MlsMessage } from "../../../pkg/src/streaming-mls.js";

declare const mls: MlsClient;
declare const log: MlsMessage[];
declare const events: string[];
/** A test that needs tokens exposes this function to the page. */
declare const authorization: (() => Promise<string>) | undefined;

const POLICY = `{
  checkCredential: ({ identity }) => new TextDecoder().decode(identity) !== "mallory",
  checkChange: ({ sender }) => new TextDecoder().decode(sender.identity) !== "guest",
}`;

export class BrowserMember {
  installation: string;

  private constructor(readonly page: Page) {}

  static async open(
    page: Page,
    site: string,
    endpoint: string,
    identity: string,
    { user = identity, policy = POLICY, envelopes = "plain" } = {},
  ): Promise<BrowserMember> {
    await page.goto(site);
    const member = new BrowserMember(page);
    member.installation = await page.evaluate(
      async ({ policy, ...options }) => {
        const { openMls } = await import(`${location.origin}/pkg/dist/streaming-mls.js`);
        const source = `import { serveMls } from "${location.origin}/pkg/dist/streaming-mls-worker.js"; serveMls(${policy});`;
        const url = URL.createObjectURL(new Blob([source], { type: "text/javascript" }));
        if (typeof authorization === "function") Object.assign(options, { authorization });
        Object.assign(window, {
          log: [],
          events: [],
          mls: await openMls({ ...options, allowLoopback: true, worker: () => new Worker(url, { type: "module" }) }),
        });
        mls.topics.addEventListener("failure", ({ detail }) => events.push(detail.code));
        mls.addEventListener("group", ({ detail }) => events.push(detail.state));
        mls.addEventListener("joined", ({ detail }) =>
          events.push(`invited by ${new TextDecoder().decode(detail.invitedBy.identity)}`),
        );
        void (async () => {
          for await (const message of mls.replay()) log.push(message);
        })();
        await mls.publishKeyPackage();
        return (await mls.self()).installation;
      },
      { endpoint, identity, user, policy, envelopes },
    );
    return member;
  }

  /** Calls a method of the client. An error's message starts with its code. */
  call(method: keyof MlsClient, ...args: unknown[]) {
    return this.page.evaluate(
      ({ method, args }) =>
        mls[method as string](...args).catch(({ code, message }) => Promise.reject(new Error(`${code} ${message}`))),
      { method, args },
    );
  }

  /** Queues a send and waits for its confirmation. */
  async confirm(method: keyof MlsClient, group: string, ...args: unknown[]): Promise<void> {
    await this.call("confirmed", group, (await this.call(method, group, ...args)).number);
  }

  /** Failure codes, group states and invitations, in order. */
  events(): Promise<string[]> {
    return this.page.evaluate(() => events);
  }

  status(): Promise<MlsClient["topics"]["status"]> {
    return this.page.evaluate(() => mls.topics.status);
  }

  /** Stops the worker as a suspended page does, until `wake`. */
  async sleep(): Promise<void> {
    await this.page.evaluate(() => document.dispatchEvent(new Event("freeze")));
  }

  async wake(): Promise<void> {
    await this.page.evaluate(() => document.dispatchEvent(new Event("resume")));
  }

  sync(): Promise<void> {
    return this.page.evaluate(() => mls.topics.sync());
  }

  async rejections(topic: string): Promise<(number | string)[]> {
    await this.sync();
    return this.page.evaluate(
      async (topic) => (await mls.topics.rejections(topic)).map(({ number, reason }) => number ?? reason),
      topic,
    );
  }

  /** How many members each change added and removed. */
  changes(): Promise<string[]> {
    return this.page.evaluate(() =>
      log.flatMap((message) =>
        message.kind === "application" ? [] : [`+${message.added.length} -${message.removed.length}`],
      ),
    );
  }

  texts(): Promise<string[]> {
    return this.page.evaluate(() =>
      log.flatMap((message) => (message.kind === "application" ? [new TextDecoder().decode(message.content)] : [])),
    );
  }
}
