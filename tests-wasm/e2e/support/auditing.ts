/** Providers that fork or roll back, for the auditor's tests. */
import { cpSync, rmSync } from "node:fs";
import type { Provider, ProviderOptions } from "./provider.js";

export interface StreamInfo {
  streamId: string;
  providerKey: string;
  endpoint: string;
  lanes: [{ id: string }, { id: string }];
}

export const CLASSES = ["fast", "standard"] as const;

/** A provider that writes only when told to. */
export const quiet = (kind: string, ...more: string[]): ProviderOptions => ({
  writer: 0,
  control: true,
  batchMs: 20,
  more: ["--class", kind, ...more],
});

export const infoOf = async ({ url }: Provider): Promise<StreamInfo> => (await fetch(`${url}/demo/info`)).json();

export async function write(provider: Provider, text: string, times = 1): Promise<void> {
  await provider.control("write", { lane: (await infoOf(provider)).lanes[0].id, text, times });
}

/** Restarts both with the data and keys of `from`. */
export async function copyData(from: Provider, to: Provider): Promise<void> {
  await Promise.all([from.end("SIGTERM"), to.end("SIGKILL")]);
  rmSync(to.data, { recursive: true });
  cpSync(from.data, to.data, { recursive: true });
  await Promise.all([from.start(), to.start()]);
}
