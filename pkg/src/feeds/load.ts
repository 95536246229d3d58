/** Loads the WebAssembly of feeds. */
import { compileWasm } from "#platform/wasm";
import init, * as glue from "../../generated/feeds/remuda_feeds.js";

export type FeedsModule = typeof glue;
export type WasmFeedPublisher = glue.FeedPublisher;

export const feedsUrl = (): URL => new URL("../../generated/feeds/remuda_feeds_bg.wasm", import.meta.url);

/** Without `module`, it compiles the file at {@link feedsUrl}. */
export async function load(module?: WebAssembly.Module): Promise<FeedsModule> {
  await init({ module_or_path: module ?? (await compileWasm("feeds", feedsUrl)) });
  return glue;
}
