/** `remuda/admin` in Node.js. */
import * as wasm from "../generated/admin/remuda_admin.js";
import { adminApi } from "./admin/api.js";
import { nodeStore } from "./admin/node-store.js";
import { RemudaError } from "./common/error.js";
import { lazily } from "./common/lazy.js";
import { readWasm } from "./node/files.js";
import * as client from "./node.js";

export * from "./admin/exports.js";

const use = lazily(async () => {
  await wasm.default({ module_or_path: await readWasm("admin") });
  return wasm;
}, RemudaError.from);

export const {
  createStream,
  openStream,
  recoverStream,
  readStream,
  readUsage,
  deleteStream,
  listStreams,
  backUpProvider,
  issueGrant,
  decodeGrant,
  verifyGrant,
  deriveStreamId,
  deriveKeyStreamId,
  deriveDataKey,
  deriveRotationKey,
  derivePublicKey,
  encodeInstruction,
  decodeInstruction,
  basePrice,
  accruedRent,
  verifyPriceQuote,
} = adminApi({ use, client, store: nodeStore });
