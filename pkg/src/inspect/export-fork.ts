/** Takes two contradicting items out of their files. */
import { invalid } from "../verify/bytes.js";
import { type DecodeOptions, decodeFile } from "../verify/file-decoding.js";
import type { InspectApi } from "./inspect-api.js";

export interface ForkPlace {
  items: readonly [number, number];
  /** The file of each item. Default: both are in the first. */
  files?: readonly [number, number];
}

export async function exportFork(
  api: InspectApi,
  sources: readonly (Blob | Uint8Array)[],
  { items, files = [0, 0] }: ForkPlace,
  options: DecodeOptions,
): Promise<Uint8Array> {
  const read = async (side: 0 | 1): Promise<[head: Uint8Array, item: Uint8Array]> => {
    const source = sources[files[side]];
    if (!source) throw invalid(`there is no file ${files[side]}`);
    const { blob } = await decodeFile(source, options);
    const outline = await api.outline(blob, options);
    const [row] = await api.items(blob, outline, items[side], 1, options);
    if (!row || !outline.head) throw invalid(`file ${files[side]} has no item ${items[side]}`);
    const bytes = async (from: number, size: number): Promise<Uint8Array> =>
      new Uint8Array(await blob.slice(from, from + size).arrayBuffer());
    return [await bytes(0, outline.head.bytes), await bytes(row.offset, row.length)];
  };
  const [[head, a], [headOfB, b]] = [await read(0), await read(1)];
  const evidence = await api.portableEvidence({ head, a, b, headOfB }, options);
  if (!evidence)
    throw invalid(`items ${items.join(" and ")} do not contradict each other on their own, so keep their whole files`);
  return evidence;
}
