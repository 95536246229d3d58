/** Documents in Node.js, and the owner's commands. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Remuda } from "remuda";
import type { CreateStreamOptions } from "remuda/admin";
import { type ProviderOptions, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "./hosted.js";
import { type Programs, REMUDA } from "./programs.js";

export interface Outcome {
  code: number | string;
  stderr: string;
  /** What the command printed, or null. */
  json: ReturnType<typeof JSON.parse>;
}

export class Page extends RemudaProvider {
  get text(): string {
    return this.doc.getText().toJSON();
  }

  type(text: string): this {
    this.doc.getText().insert(this.doc.getText().length, text);
    return this;
  }
}

/** A hosted team whose keys and state are where the command line looks for them. */
export async function startOwned(programs: Programs, kind: Partial<CreateStreamOptions> = {}, flags: string[] = []) {
  const state = join(programs.folder, ".remuda-state");
  const team = await startHosted(programs, { state, ...kind }, flags);
  team.owner.state = state;
  const keyFile = join(programs.folder, ".remuda-keys.json");
  writeFileSync(keyFile, JSON.stringify(team.owner.keys), { mode: 0o600 });

  async function open(remuda: Remuda, name = "plan", options: ProviderOptions = {}): Promise<Page> {
    const page = new Page(remuda, name, new Y.Doc(), options);
    programs.cleanups.push(() => page.doc.destroy());
    await page.whenLoaded;
    return page;
  }

  /** The text that a new client has once it is synced. */
  async function newcomerText(name = "plan"): Promise<string> {
    const remuda = await team.join("newcomer");
    const page = await open(remuda, name);
    await page.whenSynced;
    await remuda.close();
    return page.text;
  }

  async function run(line: string): Promise<Outcome> {
    const args = line.replace(/^npx remuda /, "").split(" ");
    const { code, stdout, stderr } = await programs.run([...REMUDA, ...args, "--node", team.host.url]);
    return { code, stderr, json: JSON.parse(stdout || "null") };
  }

  /** The files of the provider's data folder that contain a text. */
  function filesWith(text: string): string[] {
    return readdirSync(join(programs.folder, "data"), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .filter((path) => readFileSync(path).includes(text));
  }

  return Object.assign(team, { open, newcomerText, run, filesWith });
}
