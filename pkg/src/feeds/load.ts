/** Loads the WebAssembly of feeds. */
import { compileWasm } from "#platform/wasm";
import init, * as glue from "../../generated/feeds/remuda_feeds.js";
import { preloaded } from "../common/lazy.js";

export type FeedsModule = typeof glue;
export type WasmFeedPublisher = glue.FeedPublisher;

export const feedsUrl = (): URL => new URL("../../generated/feeds/remuda_feeds_bg.wasm", import.meta.url);

/** The one compiled module of this page. */
export const compileFeeds: () => Promise<WebAssembly.Module> = preloaded(() => compileWasm("feeds", feedsUrl));

/** Without `module`, it compiles the file at {@link feedsUrl}. */
export async function load(module?: WebAssembly.Module): Promise<FeedsModule> {
  await init({ module_or_path: module ?? (await compileFeeds()) });
  return glue;
}
