// @ts-check
// Bundles the owner's short commands into `dist/commands`. Loading their hundreds of modules one by one took most of a command's time.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { rolldown } from "rolldown";

const COMMANDS = ["grant", "stream"];
/** Packages and Node's own modules, and the embedded files that only a bundled server loads. */
const EXTERNAL = [/^(node:|@|[a-z][\w-]*(\/|$))/, /\/generated\/inline\/(node|parts)\.js$/];

/** @type {(dist: string) => Promise<void>} */
export async function writeCommands(dist) {
  // `node/files.ts` finds the package two folders above its own file, so the chunks lie at that depth too.
  const dir = join(dist, "commands");
  rmSync(dir, { recursive: true, force: true });
  const input = COMMANDS.map((name) => join(dist, `cli/${name}.js`));
  const build = await rolldown({ input, platform: "node", logLevel: "warn", external: EXTERNAL });
  await build.write({ dir, format: "esm", minify: { compress: true, mangle: false }, comments: { legal: true } });
}
