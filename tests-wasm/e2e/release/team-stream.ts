/** The start of a capture that needs one stream. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Deployment } from "./deployment.js";
import { stream } from "./host.js";

/** Creates the owner's keys and the stream `team` at a running provider. */
export async function createTeam(deployment: Deployment, flags: string): Promise<void> {
  mkdirSync(join(deployment.programs.folder, "owner"));
  await deployment.remuda("keygen", "--out", "owner/keys.json");
  await stream(deployment, `create team ${flags}`);
}
