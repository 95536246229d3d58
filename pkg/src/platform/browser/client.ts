/** The functions of `remuda` in browsers. */
import { type ClientApi, clientApi } from "../../client/api.js";
import { startWorker } from "../../spawn.js";

export { holderKey } from "../../client/stored-keys.js";

export const client: ClientApi = clientApi(
  () => new URL("../../../generated/client/remuda_client_bg.wasm", import.meta.url),
  startWorker,
  false,
  () => new URL("../../../generated/reader/remuda_reader_bg.wasm", import.meta.url),
);
