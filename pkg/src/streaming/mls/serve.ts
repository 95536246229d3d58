/** The worker's side of MLS. */
import init from "../../../generated/mls/remuda_mls.js";
import { RemudaError } from "../../common/error.js";
import { bytesToHex } from "../../common/hex.js";
import type { OpenService, ServiceOptions } from "../../runtime/service.js";
import { workerModule } from "../../runtime/worker-module.js";
import type { Envelope } from "../processor.js";
import { openService } from "../serve.js";
import type { NumberedPreparation, StrictProcessor } from "../strict.js";
import { mlsError } from "./errors.js";
import { KeyPackagePublisher } from "./key-package-publisher.js";
import { Keys } from "./keys.js";
import { type MlsParts, mlsMethods } from "./methods.js";
import { isTrusted } from "./policy.js";
import { MlsProcessor } from "./processor.js";
import { decode } from "./records.js";
import { Sender, type Staged } from "./sender.js";
import type { MlsPolicy } from "./types.js";
import { type GroupChanges, GroupWatcher } from "./watcher.js";

export function mlsService(policy: MlsPolicy): OpenService {
  return async (options: ServiceOptions & { identity?: Uint8Array; isXmtp?: boolean }, context) => {
    if (typeof policy?.checkCredential !== "function")
      throw RemudaError.client("client/invalid-argument", "`serveMls` needs a `checkCredential` function");
    // The processor needs the keys, and they are in the database that this opens.
    const deferred = {
      process: (envelope: Envelope) => processor.process(envelope),
      prepare: (preparation: NumberedPreparation) => sender.prepare(preparation),
    };
    const strict: StrictProcessor = {
      holds: (preparation) => sender.holds(preparation),
      canBatch: (staged) => decode<Staged>(staged)[0].type === "message",
      rejoin: (joined, stored) => processor.rejoin(joined, stored),
    };
    const [{ service, topics, tabs }] = await Promise.all([
      openService(deferred, options, context, strict),
      init({
        module_or_path: workerModule(
          context,
          "mls",
          () => new URL("../../../generated/mls/remuda_mls_bg.wasm", import.meta.url),
        ),
      }),
    ]);
    const { isXmtp = false } = options;
    const keys = await Keys.open(topics, isXmtp, async (installation) => {
      const identity = options.identity ?? (await context.callPage<Uint8Array>("identity", installation));
      if (!isTrusted(policy, { installation, identity: bytesToHex(identity) }))
        throw mlsError("processor/not-allowed", "this installation's own identity");
      return identity;
    });
    if (options.identity && bytesToHex(options.identity) !== keys.member.identity)
      throw mlsError("processor/identity-changed", `user ${options.user}`);
    const send = service.methods.once.send as MlsParts["send"];
    const sender: Sender = new Sender(keys, policy);
    const watcher = new GroupWatcher(topics, sender, tabs, send);
    const processor: MlsProcessor = new MlsProcessor(keys, policy, watcher);
    const keyPackage = new KeyPackagePublisher(keys, context);
    tabs.onEvent = (event) => {
      watcher.handle(event);
      keyPackage.handle(event);
    };
    const { idempotent, once } = mlsMethods({ topics, tabs, keys, sender, watcher, send, isXmtp });
    Object.assign(service.methods.idempotent, idempotent);
    Object.assign(service.methods.once, once);
    return {
      ...service,
      receive: (notice: { groupChanges?: GroupChanges }, from: string) =>
        notice.groupChanges ? watcher.inspect(notice.groupChanges) : service.receive(notice as never, from),
      lead() {
        void keyPackage.run();
        watcher.resume();
        return service.lead();
      },
    };
  };
}
