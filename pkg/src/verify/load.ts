/** Loads the verifier in browsers. */
import init, {
  Audit,
  checkEvidence,
  checkObject,
  describeChainRead,
  describeGrant,
  draftEmptySnapshot,
  useKernels,
  verifySignature,
} from "../../generated/verifier/remuda_verifier.js";
import { lazily, type Use } from "../common/lazy.js";
import { accelerate } from "../common/simd.js";
import { compile } from "../common/wasm.js";
import type { Verifier } from "./audit-glue.js";
import type { Threads } from "./worker-pool.js";

const spawn: Threads["spawn"] = (onResults, onError) => {
  const worker = new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
  worker.onmessage = ({ data }) => onResults(data);
  worker.onerror = (event) => {
    event.preventDefault();
    onError(event.message ?? "Its script did not load.");
  };
  return worker;
};

export const withVerifier: Use<Verifier> = lazily(async () => {
  const module = await compile(new URL("../../generated/verifier/remuda_verifier_bg.wasm", import.meta.url));
  await init({ module_or_path: module });
  await accelerate(useKernels);
  const threads = { module, spawn, cores: globalThis.navigator?.hardwareConcurrency ?? 0 };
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
