/** Lets Rust put exports into the order of their chain, by the signed claims at their starts. */
import type { Abortable } from "../../common/abort.js";
import type { InspectModule } from "../inspect-glue.js";
import { isExport, plainChunks } from "./magic.js";

/** The indexes of the exports, the earliest first. */
export async function chainOrder(
  wasm: InspectModule,
  exports: readonly Blob[],
  signal: AbortSignal | undefined,
): Promise<number[]> {
  const order = new wasm.ExportOrder();
  try {
    for (const file of exports) {
      for await (const chunk of plainChunks(file, signal)) if (!order.push(chunk)) break;
      order.endFile();
    }
    return [...order.sorted()];
  } finally {
    order.free();
  }
}

export async function latestExport<T extends Blob>(
  wasm: InspectModule,
  files: readonly T[],
  options: Abortable,
): Promise<T | undefined> {
  const areExports = await Promise.all(files.map((file) => isExport(file, options)));
  const exports = files.filter((_, index) => areExports[index]);
  const order = await chainOrder(wasm, exports, options.signal);
  return exports[order.at(-1) ?? 0];
}
