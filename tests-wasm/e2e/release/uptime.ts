/** The `uptime` fixture: a provider that was down for longer than its stream's retention, and has recorded that. */
import { execFileSync } from "node:child_process";
import { PAGES } from "../support/pages.js";
import { PROVIDER, type Program } from "../support/programs.js";
import type { Deploy, Deployment } from "./deployment.js";
import { stream } from "./host.js";
import { createTeam } from "./team-stream.js";
import { DAY_MS } from "./tenants.js";

/** The test runs on the real clock, which is later than this on any machine. */
const START_MS = Date.UTC(2025, 0, 1);
export const OLD_RECORD = "before the downtime";

/** A provider with `--clock-ahead-ms` records no uptime, so libfaketime shifts its system clock. */
function startAt(deployment: Deployment, timeMs: number): Promise<Program> {
  const seconds = Math.round((timeMs - Date.now()) / 1_000);
  deployment.offsetMs = seconds * 1_000;
  const library = execFileSync("faketime", ["-m", "now", "printenv", "LD_PRELOAD"], { encoding: "utf8" }).trim();
  const env = { LD_PRELOAD: library, FAKETIME: String(seconds), FAKETIME_DONT_FAKE_MONOTONIC: "1" };
  const flags = ["--data", "provider", "--listen", new URL(deployment.providerUrl).host];
  return deployment.programs.start([PROVIDER, "host", ...flags], undefined, env);
}

export async function captureUptime(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const first = await startAt(deployment, START_MS);
  await createTeam(deployment, `--class standard --no-encrypted --no-authors --set retentionMs=${DAY_MS}`);
  await deployment.operator().appendAndRead("team", OLD_RECORD);
  await first.end("SIGTERM");

  // No client connects. Its new grant would confirm the clock, and the downtime would then count.
  const second = await startAt(deployment, START_MS + 3 * DAY_MS);
  await stream(deployment, "show team");
  await second.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider"], {});
}
