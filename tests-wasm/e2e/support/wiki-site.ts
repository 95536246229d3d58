/** A wiki with its own provider, its backups and restores, and an owner who uses it without a browser. */
import { createHash, randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { connect } from "remuda";
import { putFile } from "remuda/files";
import { lanesOf } from "remuda/yjs";
import * as Y from "yjs";
import type { Page } from "../../../www/wiki/catalog.js";
import { FILES, TEXT } from "../../../www/wiki/names.js";
import type { Session } from "../../../www/wiki/service.js";
import { filesOfPage } from "../../../www/wiki/sharing/page-files.js";
import { openTree, SpaceClient } from "../../../www/wiki/sharing/space-client.js";
import { freePort } from "./ports.js";
import { expect, PRODUCTION, type Program, type Programs, REMUDA } from "./programs.js";
import { ROOT } from "./root.js";
import { MOVE } from "./wiki-spaces.js";

const secret = (): string => randomBytes(32).toString("hex");
const idOf = (content: string): string => createHash("sha256").update(content).digest("hex");

export class Site {
  server: Program;
  readonly data: string;

  private constructor(
    private readonly programs: Programs,
    private readonly command: string[],
  ) {
    this.data = join(programs.folder, "wiki");
  }

  static async start(programs: Programs): Promise<Site> {
    const ports = ["--port", `${await freePort()}`, "--provider-port", `${await freePort()}`];
    const main = [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", "wiki"];
    const site = new Site(programs, [...main, ...ports, "--provider-program", PRODUCTION]);
    await site.start();
    return site;
  }

  /** The owner link or the sign-in link that the last start has printed. */
  get link(): string {
    return /\S+#(invite|device)=\S+/.exec(this.server.output)[0];
  }

  async start(...flags: string[]): Promise<void> {
    this.server = await this.programs.start([...this.command, ...flags], /The wiki is at/);
  }

  stop(): Promise<void> {
    return this.server.end("SIGTERM");
  }

  async run(...flags: string[]): Promise<void> {
    const { code, stdout, stderr } = await this.programs.run([...this.command, ...flags]);
    expect(code, stdout + stderr).toBe(0);
  }

  /** Returns the backup's folder. */
  async backUp(): Promise<string> {
    await this.run("--backup");
    const backups = join(this.data, "backups");
    return join(backups, readdirSync(backups).sort().at(-1));
  }

  /** Whether the owner's state has a space as deleted, and the provider has none of its streams. */
  async hasErased(space: string): Promise<boolean> {
    const owner = ["--keys", join(this.data, "owner-keys.json"), "--state", this.data];
    const { stdout } = await this.programs.run([...REMUDA, "stream", "list", ...owner]);
    const { status, streamId, otherStreamIds } = JSON.parse(stdout).find(({ name }) => name === `space-${space}`);
    const stored = readdirSync(join(this.data, "provider/streams"));
    return status === "deleted" && ![streamId, ...otherStreamIds].some((id) => stored.includes(id));
  }
}

export class ScriptedOwner {
  readonly #token = secret();

  private constructor(private readonly app: URL) {}

  static async join(link: string): Promise<ScriptedOwner> {
    const owner = new ScriptedOwner(new URL("app/", link));
    const invite = link.split("#invite=")[1];
    await owner.call("POST", "join", { name: "Ada", invite, holderKey: secret(), hpkeKey: secret() });
    return owner;
  }

  request(method: string, path: string, body?: object): Promise<Response> {
    const headers = { authorization: `Bearer ${this.#token}`, "content-type": "application/json" };
    return fetch(new URL(path, this.app), { method, headers, body: body && JSON.stringify(body) });
  }

  async call<T>(method: string, path: string, body?: object): Promise<T> {
    const answer = await this.request(method, path, body);
    const text = await answer.text();
    expect(answer.ok, `${path}: ${text}`).toBe(true);
    return JSON.parse(text || "null");
  }

  session(receipt?: string): Promise<Session> {
    return this.call("POST", "session", { receipt });
  }

  async addSpace(name: string): Promise<string> {
    return (await this.call<{ id: string }>("POST", "spaces", { name })).id;
  }

  /** The page has one file, whose content is the page's title. */
  addPage(space: string, title: string, parent?: string): Promise<void> {
    return this.#use(space, async (client) => {
      const { catalog, files, remuda } = client;
      const room = secret();
      const { document: lane } = await lanesOf(remuda, room);
      catalog.add(lane, title, parent ? pageOf(client, parent).lane : null, room);
      files.references.set(idOf(title), await putFile(remuda, title, { lane: FILES, cache: false }));
      const page = await client.read(catalog.page(lane));
      const text = new Y.XmlText();
      text.insert(0, title, { link: { href: `#file/${idOf(title)}/notes.txt` } });
      const paragraph = new Y.XmlElement("paragraph");
      paragraph.insert(0, [text]);
      page.doc.getXmlFragment(TEXT).insert(0, [paragraph]);
      await page.whenDurable();
      page.doc.destroy();
    });
  }

  async move(title: string, from: string, to: string): Promise<void> {
    const page = await this.#use(from, async (client) => pageOf(client, title).lane);
    const { id } = await this.call<{ id: string }>("POST", `spaces/${from}/moves`, { page, to });
    await expect.poll(() => this.call("GET", `moves/${id}`), MOVE).toEqual({ state: "moved", error: null });
  }

  async deletePage(space: string, title: string): Promise<void> {
    const lane = await this.#use(space, async (client) => {
      const { lane } = pageOf(client, title);
      client.catalog.archive(lane, true);
      return lane;
    });
    await this.call("DELETE", `spaces/${space}/pages/${lane}`);
  }

  deleteFile(space: string, content: string): Promise<void> {
    return this.call("DELETE", `spaces/${space}/files/${idOf(content)}`);
  }

  /** Each page's path, with the contents of its stored files. */
  read(space: string): Promise<Record<string, string[]>> {
    return this.#use(space, async (client) => {
      const pages: Record<string, string[]> = {};
      for (const page of client.catalog.all) {
        const { doc } = await client.read(page);
        const stored = filesOfPage(doc).filter(({ id }) => client.files.references.has(id));
        const blobs = await Promise.all(
          stored.map(({ id }) => client.files.download(client.remuda, id, { cache: false })),
        );
        pages[client.catalog.path(page)] = await Promise.all(blobs.map((blob) => blob.text()));
        doc.destroy();
      }
      return pages;
    });
  }

  async #use<T>(space: string, task: (client: SpaceClient) => Promise<T>): Promise<T> {
    const remuda = await connect(new URL(`spaces/${space}/access`, this.app).href, { token: this.#token });
    const { trees } = await this.session();
    const client = new SpaceClient(remuda, openTree(remuda, trees[space] ?? 0));
    try {
      await client.whenRead();
      const result = await task(client);
      await client.saveTree();
      return result;
    } finally {
      await client.close();
    }
  }
}

function pageOf({ catalog }: SpaceClient, title: string): Page {
  return catalog.all.find((page) => page.title === title);
}
