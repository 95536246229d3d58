/** A team whose keys and state are where the command line looks for them, and the owner's commands from the manual. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Remuda } from "remuda";
import type { CreateStreamOptions } from "remuda/admin";
import type { ProviderOptions } from "remuda/yjs";
import { type Outcome, runCommand } from "./command.js";
import { type Page, startTeam } from "./team.js";
import type { World } from "./world.js";

export type OwnedTeam = Awaited<ReturnType<typeof startOwned>>;

export async function startOwned(world: World, kind: Partial<CreateStreamOptions> = {}, flags: string[] = []) {
  const [state, keyFile] = [".remuda-state", ".remuda-keys.json"].map((name) => join(world.folder, name));
  const team = await startTeam(world, { state, ...kind }, flags);
  writeFileSync(keyFile, JSON.stringify(team.owner.keys), { mode: 0o600 });

  /** Opens a document, and waits for its stored content. */
  async function load(remuda: Remuda, name = "plan", options?: ProviderOptions): Promise<Page> {
    const page = team.open(remuda, name, options);
    await page.whenLoaded;
    return page;
  }

  /** The text that a new client has once it is synced. */
  async function newcomerText(name = "plan"): Promise<string> {
    const remuda = await team.join("newcomer");
    const page = team.open(remuda, name);
    await page.whenSynced;
    await remuda.close();
    return page.text;
  }

  /** `json` is the command's output, or null. */
  async function run(line: string): Promise<Outcome & { json: ReturnType<typeof JSON.parse> }> {
    const args = line.replace(/^npx remuda /, "").split(" ");
    const outcome = await runCommand(world, args, { REMUDA_URL: team.provider.url });
    return { ...outcome, json: JSON.parse(outcome.stdout || "null") };
  }

  return Object.assign(team, { owner: { ...team.owner, state }, keyFile, load, newcomerText, run });
}

/** The commands of the first `console` block under a heading of the owner's pages. */
export function documented(heading: string): string[] {
  const pages = ["reference/admin", "operate/deleting", "operate/secrets", "operate/backup"].map((name) =>
    readFileSync(new URL(`../../../pkg/docs/${name}.md`, import.meta.url), "utf8"),
  );
  const [, section] = pages.join("").split(`# ${heading}\n`);
  return /```console\n(.*?)```/s.exec(section)[1].match(/^npx .*/gm);
}
