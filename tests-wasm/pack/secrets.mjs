// Asks a server for the files in which Remuda keeps secrets.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { freePort, Shell } from "./guide-runner.mjs";

const KEYS = ".remuda-private/.env.keys.json";
const FOLDERS = ["state", "dev", "host", "backups", "bot"].map((name) => `.remuda-private/${name}`);

/** Puts a marked file in each default place of `folder` and in its `others`, and removes it afterwards. @type {(url: string, folder: string, others?: string[]) => Promise<void>} */
export async function expectNoSecrets(url, folder, others = []) {
  const own = FOLDERS.map((name) => `${name}/.env.${randomUUID()}.json`);
  const names = [KEYS, ...own, ...others.map((name) => `${name}/${randomUUID()}.json`)];
  const planted = [];
  try {
    for (const name of names) {
      const file = join(folder, name);
      if (!existsSync(file)) {
        planted.push(mkdirSync(dirname(file), { recursive: true }) ?? file);
        writeFileSync(file, '{ "adminSeed": "" }');
      }
      for (const path of [`/${name}`, `/@fs${file}`].flatMap((it) => [it, `${it}?import`, `${it}?import&raw`])) {
        const response = await fetch(new URL(path, url));
        assert.ok(!(await response.text()).includes("adminSeed"), `${response.url} serves a secret`);
      }
    }
  } finally {
    for (const path of planted.reverse()) rmSync(path, { recursive: true });
  }
}

/** `vite dev` in `cwd` serves its page, and no secret of that folder or the others. @type {(cwd: string, ...others: string[]) => Promise<void>} */
export async function checkViteDev(cwd, ...others) {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/`;
  const shell = new Shell(cwd, {});
  try {
    await shell.type(`npx --no -- vite dev --host 127.0.0.1 --port ${port} --strictPort &`);
    const page = await fetch(url);
    assert.equal(page.status, 200, shell.output);
    for (const [, script] of (await page.text()).matchAll(/<script [^>]*src="(.*?)"/g))
      assert.equal((await fetch(new URL(script.replaceAll("&amp;", "&"), url))).status, 200, shell.output);
    await expectNoSecrets(url, cwd);
    for (const folder of others) await expectNoSecrets(url, folder, ["data"]);
  } finally {
    await shell.close();
  }
}
