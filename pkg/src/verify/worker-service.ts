/** A worker's side of a parallel audit. */
import init, { Lookahead, useKernels } from "../../generated/verifier/remuda_verifier.js";
import { accelerate } from "../common/simd.js";

/** The verifier's module comes first, and then every chunk of one file. */
export type Request = WebAssembly.Module | { chunk: Uint8Array; isAssigned: boolean };

/** Replies with the results of each assigned chunk, in order. Calls `fail` instead if it cannot. */
export function serveLookahead(
  reply: (results: Uint8Array) => void,
  fail: (thrown: unknown) => void,
): (request: Request) => void {
  let lookahead: Promise<Lookahead>;
  return (request) => {
    if (!("chunk" in request)) {
      lookahead = init({ module_or_path: request })
        .then(() => accelerate(useKernels))
        .then(() => new Lookahead());
      return;
    }
    const { chunk, isAssigned } = request;
    lookahead.then((ready) => ready.push(chunk, isAssigned)).then((results) => isAssigned && reply(results), fail);
  };
}
