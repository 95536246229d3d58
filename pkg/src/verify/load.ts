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
  objectResult,
  summarize,
  useKernels,
  verifySignature,
} from "../../generated/verifier/remuda_verifier.js";
import { lazily, type Use } from "../common/lazy.js";
import { accelerate } from "../common/simd.js";
import type { Verifier } from "./audit-glue.js";

/** The SIMD kernels are compiled once the audited files add up to this. Less takes only milliseconds without them. */
const KERNELS_FROM_BYTES = 256_000;

let auditedBytes = 0;
let kernels: Promise<unknown> | undefined;

async function prepare(bytes: number): Promise<void> {
  auditedBytes += bytes;
  if (auditedBytes < KERNELS_FROM_BYTES) return;
  // If the kernels cannot be compiled, the module computes the same results by itself.
  kernels ??= Promise.allSettled([accelerate(useKernels)]);
  await kernels;
}

export const withVerifier: Use<Verifier> = lazily(async () => {
  const module = await compileWasm(
    "verifier",
    () => new URL("../../generated/verifier/remuda_verifier_bg.wasm", import.meta.url),
  );
  initSync({ module });
  const threads = { module, spawn, cores: cores(), prepare };
  return {
    Audit,
    checkEvidence,
    checkObject,
    describeChainRead,
    describeGrant,
    draftEmptySnapshot,
    objectResult,
    summarize,
    verifySignature,
    threads,
  };
});
