/** Creates streams, admits members and issues grants. */
import { recordState, requireState, withOwnerDefaults } from "#platform/owner";
import { stateStore } from "#platform/state";
import { compileWasm } from "#platform/wasm";
import * as wasm from "../generated/admin/remuda_admin.js";
import { adminApi } from "./admin/api.js";
import { RemudaError } from "./common/error.js";
import { lazily } from "./common/lazy.js";
import * as client from "./index.js";

export * from "./admin/exports.js";

const use = lazily(async () => {
  wasm.initSync({
    module: await compileWasm("admin", () => new URL("../generated/admin/remuda_admin_bg.wasm", import.meta.url)),
  });
  return wasm;
}, RemudaError.from);

export const {
  createStream,
  openStream,
  streamSet,
  recoverStream,
  recoverTenants,
  listTenants,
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
} = adminApi({ use, client, store: stateStore, requireState, recordState }, withOwnerDefaults);
