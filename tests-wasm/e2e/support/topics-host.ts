/** `remuda-provider` with its topics service. */
import { issueTopicsToken } from "remuda/admin";
import { freePort } from "./ports.js";
import { PRODUCTION, type Program, type Programs, TOKEN } from "./programs.js";

export const SECRET = "fedcba9876543210fedcba9876543210";

export async function hostTopics(programs: Programs, flags: string[] = [], port?: number): Promise<Program> {
  const data = flags.includes("--data") ? [] : ["--data", "data"];
  const command = [PRODUCTION, "--topics", "--listen", `127.0.0.1:${port ?? (await freePort())}`, ...data, ...flags];
  return programs.start(command, /listening on/, { REMUDA_TOPICS_SECRET: SECRET });
}

export async function bearer(user: string, lifetimeMs?: number): Promise<string> {
  return `Bearer ${await issueTopicsToken({ secret: SECRET, user, lifetimeMs })}`;
}

/** The value of a metric, or 0 if it is absent. */
export async function metric({ url }: Program, name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${TOKEN}` } })).text();
  const line = text.split("\n").find((line) => line.startsWith(`remuda_topics_${name} `));
  return Number(line?.split(" ")[1] ?? 0);
}
