/** Loads the verifier. */
import { cores, spawn } from "#platform/threads";
import { compileWasm } from "#platform/wasm";
import {
  Audit,
  checkEvidence,
  checkObject,
  describeChainRead,
  describeGrant,
  draftEmptySnapshot,
  initSync,
  useKernels,
  verifySignature,
} from "../../generated/verifier/remuda_verifier.js";
import { lazily, type Use } from "../common/lazy.js";
import { accelerate } from "../common/simd.js";
import type { Verifier } from "./audit-glue.js";

export const withVerifier: Use<Verifier> = lazily(async () => {
  const module = await compileWasm(
    "verifier",
    () => new URL("../../generated/verifier/remuda_verifier_bg.wasm", import.meta.url),
  );
  initSync({ module });
  await accelerate(useKernels);
  const threads = { module, spawn, cores: cores() };
  return {
    Audit,
    checkEvidence,
    checkObject,
    describeChainRead,
    describeGrant,
    draftEmptySnapshot,
    verifySignature,
    threads,
  };
});
