/** A platform package made of links to the built programs. The pack suite tests the real tarball. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { currentPlatform, programFile } from "../../../pkg/dist/node/platform-package.js";
import type { Programs } from "./programs.js";
import { ROOT } from "./root.js";

export const VERSION: string = JSON.parse(readFileSync(join(ROOT, "pkg/package.json"), "utf8")).version;
export const INSTALL_COMMAND = `npm install ./${currentPlatform().name}-${VERSION}.tgz`;

/** Returns the environment in which `remuda` finds the package. */
export function linkPlatformPackage({ folder }: Programs, version: string = VERSION): { NODE_PATH: string } {
  const { name } = currentPlatform();
  const modules = join(folder, `.modules-${version}`);
  mkdirSync(join(modules, name, "bin"), { recursive: true });
  writeFileSync(join(modules, name, "package.json"), JSON.stringify({ name, version }));
  symlinkSync(process.env.REMUDA_PROVIDER, join(modules, name, programFile("remuda-provider")));
  symlinkSync(process.env.REMUDA_DEV_PROVIDER, join(modules, name, programFile("remuda-dev-provider")));
  return { NODE_PATH: modules };
}
