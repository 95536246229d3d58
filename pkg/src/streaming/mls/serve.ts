/** The worker's side of MLS. */
import init from "../../../generated/mls/remuda_mls.js";
import { RemudaError } from "../../common/error.js";
import { bytesToHex } from "../../common/hex.js";
import { serve } from "../../runtime/host.js";
import type { ServiceContext, ServiceOptions } from "../../runtime/service.js";
import { workerModule } from "../../runtime/worker-module.js";
import type { TopicProcessor } from "../processor.js";
import { openService } from "../serve.js";
import { mlsError } from "./errors.js";
import { Keys } from "./keys.js";
import { mlsMethods } from "./methods.js";
import { isTrusted, MlsProcessor } from "./processor.js";
import type { MlsPolicy } from "./types.js";

const REPUBLISH_MS = 86_400_000;
const MAX_RETRY_MS = 30_000;

/** Runs MLS groups in this worker. Call it once, in the first turn of the worker that is passed to `openMls`. */
export function serveMls(policy: MlsPolicy): void {
  serve(async (options: ServiceOptions & { identity?: Uint8Array }, context) => {
    if (typeof policy?.checkCredential !== "function")
      throw RemudaError.client("client/invalid-argument", "`serveMls` needs a `checkCredential` function");
    // The processor needs the keys, and they are in the database that this opens.
    const deferred: TopicProcessor = {
      process: (envelope) => processor.process(envelope),
      prepare: (preparation) => processor.prepare(preparation),
    };
    const [{ service, topics }] = await Promise.all([
      openService(deferred, options, context),
      init({
        module_or_path: workerModule(
          context,
          "mls",
          () => new URL("../../../generated/mls/remuda_mls_bg.wasm", import.meta.url),
        ),
      }),
    ]);
    const keys = await Keys.open(topics, async (installation) => {
      const identity = options.identity ?? (await context.callPage<Uint8Array>("identity", installation));
      if (!isTrusted(policy, { installation, identity: bytesToHex(identity) }))
        throw mlsError("processor/not-allowed", "this installation's own identity");
      return identity;
    });
    if (options.identity && bytesToHex(options.identity) !== keys.member.identity)
      throw mlsError("processor/identity-changed", `user ${options.user}`);
    const processor = new MlsProcessor(keys, policy);
    const { idempotent, once } = mlsMethods(topics, keys, processor);
    Object.assign(service.methods.idempotent, idempotent);
    Object.assign(service.methods.once, once);
    return {
      ...service,
      lead() {
        void maintainKeyPackage(keys, context);
        return service.lead();
      },
    };
  });
}

async function maintainKeyPackage(keys: Keys, context: ServiceContext): Promise<void> {
  for (let failures = 0; context.isLeader; ) {
    let delayMs = REPUBLISH_MS;
    try {
      await keys.publish(false);
      failures = 0;
    } catch (thrown) {
      context.report(thrown);
      delayMs = Math.min(
        1_000 * 2 ** failures++,
        RemudaError.from(thrown).remedy === "retry" ? MAX_RETRY_MS : REPUBLISH_MS,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, delayMs));
  }
}
