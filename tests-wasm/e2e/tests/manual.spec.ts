/** The manual's Node programs run as written. Only the port differs. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocks } from "../../../pkg/test/blocks.js";
import { expect, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const PROGRAMS: [page: string, output: RegExp, ...providerArguments: string[]][] = [
  ["README.md", /^verified: hello\n$/],
  ["README.md", /^verified: hello\n$/, "--class", "standard"],
  ["docs/reference/admin.md docs/operate/migration.md", /^now serve [0-9a-f]{64}\n$/],
];

for (const [page, output, ...providerArguments] of PROGRAMS) {
  test([page, ...providerArguments].join(" "), async ({ programs }) => {
    const { url } = await programs.dev(...providerArguments);
    const source = page
      .split(" ")
      .flatMap((it) => blocks().filter(({ name }) => name.startsWith(it)))
      .map(({ code }) => code);
    mkdirSync(join(programs.folder, "node_modules"));
    symlinkSync(join(ROOT, "pkg"), join(programs.folder, "node_modules/remuda"));
    writeFileSync(join(programs.folder, "main.mjs"), source.join("").replace("http://127.0.0.1:8339", url));
    await programs.run([...REMUDA, "keygen"]);
    const { code, stdout, stderr } = await programs.run([process.execPath, "main.mjs"], { REMUDA_URL: url });
    expect([code, stdout], stderr).toEqual([0, expect.stringMatching(output)]);
  });
}
