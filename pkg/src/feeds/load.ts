/** Loads the WebAssembly of feeds in a browser. */
import init, * as glue from "../../generated/feeds/remuda_feeds.js";
import { compile } from "../common/wasm.js";
import type { FeedsModule } from "./glue.js";

export const feedsUrl = (): URL => new URL("../../generated/feeds/remuda_feeds_bg.wasm", import.meta.url);

/** Without `module`, it compiles the file at {@link feedsUrl}. */
export async function load(module?: WebAssembly.Module): Promise<FeedsModule> {
  await init({ module_or_path: module ?? (await compile(feedsUrl())) });
  return glue;
}
