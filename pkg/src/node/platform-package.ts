/// <reference types="node" />
/** Finds the native programs, which one package per platform holds. */
import { accessSync, constants, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { packagePath } from "./files.js";

export type NativeProgram = "remuda-provider" | "remuda-dev-provider";

export interface Platform {
  /** The name of the platform package. */
  name: string;
  os: string;
  cpu: string;
  /** Only on Linux. */
  libc: "glibc" | "musl" | undefined;
}

export function currentPlatform(): Platform {
  const { platform: os, arch: cpu } = process;
  return platformOf(os, cpu, os === "linux" ? linuxLibc() : undefined);
}

export function platformOf(os: string, cpu: string, libc?: Platform["libc"]): Platform {
  return { name: `remuda-provider-${os}-${cpu}${libc === "musl" ? "-musl" : ""}`, os, cpu, libc };
}

function linuxLibc(): "glibc" | "musl" {
  const report = process.report as NodeJS.ProcessReport & { excludeNetwork: boolean };
  const { excludeNetwork } = report;
  // A full report looks up the host name of every open socket.
  report.excludeNetwork = true;
  const { header } = report.getReport() as { header: { glibcVersionRuntime?: string } };
  report.excludeNetwork = excludeNetwork;
  return header.glibcVersionRuntime ? "glibc" : "musl";
}

/** The path of a program inside the platform package. */
export function programFile(program: NativeProgram): string {
  return `bin/${program}${process.platform === "win32" ? ".exe" : ""}`;
}

/** The command that installs the platform package of this version, as a sentence. */
export function installAdvice(): string {
  const tarball = `${currentPlatform().name}-${versionOf(packagePath("package.json"))}.tgz`;
  return `Run \`npm install ./${tarball}\`.`;
}

/**
 * Returns the program's path, or undefined if the platform package is not installed.
 * Throws if that package has another version than `remuda`, or if the program is not executable.
 */
export function findProgram(program: NativeProgram): string | undefined {
  const { name } = currentPlatform();
  const own = packagePath("package.json");
  let manifest: string;
  try {
    manifest = createRequire(own).resolve(`${name}/package.json`);
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === "MODULE_NOT_FOUND") return undefined;
    throw thrown;
  }
  const [actual, expected] = [versionOf(manifest), versionOf(own)];
  if (actual !== expected)
    throw new Error(`${name} has version ${actual}, but remuda has version ${expected}. ${installAdvice()}`);
  const path = join(dirname(manifest), programFile(program));
  try {
    accessSync(path, constants.X_OK);
  } catch (cause) {
    throw new Error(`${path} is missing or not executable. Uninstall ${name}. ${installAdvice()}`, { cause });
  }
  return path;
}

function versionOf(manifest: string): string {
  return JSON.parse(readFileSync(manifest, "utf8")).version;
}
