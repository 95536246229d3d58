/** The shape of the generated WebAssembly, `generated/inspect/remuda_inspect.js`. */
import type { Sink } from "../verify/audit-core.js";

export interface WasmOutline {
  push(chunk: Uint8Array): void;
  items(): number;
  /** Ends the outline and frees it. */
  finish(): string;
  free(): void;
}

export interface WasmItemPage {
  push(chunk: Uint8Array): boolean;
  /** Ends the page and frees it. */
  finish(): string;
  free(): void;
}

export interface WasmExportReader {
  push(chunk: Uint8Array): string;
  contents(): Uint8Array;
  digest(): Uint8Array;
  refuse(code: "malformed" | "lane-name" | "attachment"): void;
  judgeSnapshot(lane: string, payload: Uint8Array): string;
  beginEarlier(isExport: boolean): void;
  pushEarlier(chunk: Uint8Array | undefined): string;
  copies(): string;
  mapLanes(earlier: number, later: number, lanes: string): void;
  compare(): string;
  fileErasedAt(hash: string): bigint | undefined;
  verdict(lacksFiles: boolean): string;
  free(): void;
}

export interface WasmExportOrder {
  push(chunk: Uint8Array): boolean;
  endFile(): void;
  sorted(): Uint32Array;
  free(): void;
}

export interface WasmResumption {
  push(chunk: Uint8Array): void;
  free(): void;
}

/** Its methods throw the code of a fault as a string. */
export interface WasmExportWriter {
  needsClaim(): boolean;
  query(): Uint8Array | undefined;
  claim(bytes: Uint8Array): void;
  lanes(): string;
  challenge(): string;
  resume(earlier: WasmResumption): bigint | undefined;
  page(bytes: Uint8Array): void;
  prelude(lanes: string): WasmExportWriter | undefined;
  snapshot(lane: string, file: Uint8Array): Uint8Array | undefined;
  archive(lane: string, page: Uint8Array, floor: string): string | undefined;
  fileOrders(page: Uint8Array, hashes: string): Uint8Array | undefined;
  missingKeys(): BigUint64Array;
  addKey(generation: bigint, key: Uint8Array): void;
  frames(): Uint8Array;
  signers(): string;
  free(): void;
}

export interface InspectModule {
  ExportReader: new (pins: string, compares: boolean) => WasmExportReader;
  ExportOrder: new () => WasmExportOrder;
  Resumption: new (header: string, isExport: boolean) => WasmResumption;
  ExportWriter: new (header: string) => WasmExportWriter;
  FileOutline: new () => WasmOutline;
  ItemPage: new (at: number, first: number, count: number) => WasmItemPage;
  FileAuthors: { under(directory: string): Sink | undefined };
  describeItem(item: Uint8Array): string | undefined;
  portableEvidence(head: Uint8Array, a: Uint8Array, b: Uint8Array, headOfB: Uint8Array): Uint8Array | undefined;
}
