/** One browser in which a user has signed in by cookie, and a teammate who reads what arrives. */
import type { AccessOptions, OutboxEntry, Remuda } from "remuda";
import type { Device, Tab } from "./device.js";
import { openDocument, type Page, put, startTeam, type Team } from "./team.js";
import type { World } from "./world.js";

export interface Visit {
  tab: Tab;
  remuda: Remuda;
  page: Page;
}

export class BrowserUser {
  private constructor(
    private readonly world: World,
    readonly team: Team,
    readonly device: Device,
  ) {}

  /** Alice has visited once, and has sent the message "first". */
  static async start(world: World, kind: object = {}): Promise<BrowserUser> {
    const team = await startTeam(world, kind);
    const user = new BrowserUser(world, team, team.device("alice"));
    const { tab, remuda, page } = await user.open();
    await put(remuda, "first");
    await page.type("Online.").whenDurable();
    await world.sleep(1_000);
    await tab.close();
    return user;
  }

  async open(options: AccessOptions = {}, url = "/access", tab: Tab = this.device.open()): Promise<Visit> {
    const connecting = tab.imports.remuda.connect(url, options);
    const page = openDocument(tab.imports, connecting);
    await page.whenLoaded;
    return { tab, page, remuda: await connecting };
  }

  async recover(): Promise<void> {
    const { team } = this;
    team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
  }

  /** The document's text, and then the messages after "first". A refused message shows as its verdict. */
  async read(): Promise<string[]> {
    await using carol = await this.team.join("carol");
    const end = `end ${this.world.now}`;
    await put(carol, end);
    const texts: string[] = [];
    for await (const item of carol.subscribe({ lanes: ["chat"], from: "start" })) {
      if (item.record !== "application") continue;
      const { authorship = "verified", sealed, payload } = item;
      texts.push(sealed ?? (authorship === "verified" ? new TextDecoder().decode(payload) : authorship));
      if (texts.includes(end)) break;
    }
    const page = this.team.open(carol);
    await page.whenSynced;
    return [page.text, ...texts.slice(1).filter((text) => !text.startsWith("end "))];
  }
}

export async function outboxOf(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) entries.push(entry);
  return entries;
}
