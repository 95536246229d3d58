/// <reference types="node" />
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { packagePath } from "../node/files.js";
import { ownPackages } from "./init-packages.js";

const DEFAULT_FOLDER = "remuda-app";

export const USAGE = `remuda init [FOLDER]
  Writes a small Vite application with a document, messages, sign-in and roles. It never overwrites a file.

  FOLDER                default ${DEFAULT_FOLDER}`;

export async function run(args: string[]): Promise<number> {
  const { positionals } = parseArgs({ args, allowPositionals: true });
  if (positionals.length > 1) throw new TypeError(`usage: ${USAGE}`);
  const folder = positionals[0] || DEFAULT_FOLDER;
  // Packing takes a moment, so this check comes first.
  requireRoom(folder, [...filesFor({}).keys()]);
  const { sources, tarballs } = ownPackages();
  requireRoom(folder, [...tarballs.keys()]);
  for (const [name, content] of [...filesFor(sources), ...tarballs]) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content, { flag: "wx" });
  }
  const quoted = /^[\w./-]+$/.test(folder) ? folder : JSON.stringify(folder);
  console.log(`Wrote ${folder}. Start it with:\n\n  cd ${quoted}\n  npm install\n  npm run dev`);
  return 0;
}

function requireRoom(folder: string, names: string[]): void {
  const taken = names.filter((name) => isTaken(folder, name));
  if (taken.length > 0)
    throw new Error(`Nothing was written, because ${folder} has no room for ${taken.join(", ")}. Name a new folder.`);
}

const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile();

/** Whether the file exists, or a file stands where one of its folders should be. A dangling link exists too. */
function isTaken(folder: string, name: string): boolean {
  const path = join(folder, name);
  return isFile(folder) || isFile(dirname(path)) || lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

function filesFor({ remuda, ...platforms }: Record<string, string>): Map<string, string> {
  const template = packagePath("template");
  const names = readdirSync(template, { recursive: true, encoding: "utf8" }).filter((name) =>
    isFile(join(template, name)),
  );
  const files = new Map(names.sort().map((name) => [name, readFileSync(join(template, name), "utf8")]));
  const manifest = {
    private: true,
    type: "module",
    scripts: {
      dev: "node dev.js",
      build: "vite build",
      start: "node start.js",
      test: "node --test test.js",
      backup: "node stream.js backup",
    },
    dependencies: {
      "@hono/node-server": "^2.1.0",
      hono: "^4.13.0",
      "y-protocols": "^1.0.5",
      yjs: "^13.6.23",
      remuda,
    },
    // npm skips an optional package of another system.
    optionalDependencies: platforms,
    devDependencies: {
      "@codemirror/state": "^6.7.0",
      "@codemirror/view": "^6.44.0",
      "@serwist/vite": "^9.5.0",
      serwist: "^9.5.0",
      vite: "^8.3.0",
      "y-codemirror.next": "^0.3.6",
    },
  };
  files.set("package.json", `${JSON.stringify(manifest, null, 2)}\n`);
  // npm leaves a .gitignore out of a tarball.
  files.set(".gitignore", "node_modules\ndist\n.remuda*\n");
  return files;
}
