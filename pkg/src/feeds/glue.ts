/** The generated types of the WebAssembly of feeds and broadcasts. */
import type * as Wasm from "../../generated/feeds/remuda_feeds.js";

export type FeedsModule = typeof Wasm;
export type WasmFeedPublisher = Wasm.FeedPublisher;
