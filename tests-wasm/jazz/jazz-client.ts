/** Jazz in a page. The device is handed its account's secret, and signs in nowhere. */
import { type AuthCredentials, AuthSecretStorage, KvStoreContext } from "jazz-tools";
import { createJazzBrowserContext, LocalStorageKVStore } from "jazz-tools/browser";
import type { Client, Settings } from "./client.js";
import { MODELS, PATIENT } from "./jazz-models.js";

export async function openJazz({ server, account, model }: Settings & { client: "jazz" }): Promise<Client> {
  KvStoreContext.getInstance().initialize(new LocalStorageKVStore());
  const { me } = await createJazzBrowserContext({
    sync: { peer: server },
    credentials: { ...account, provider: "benchmark" } as AuthCredentials,
    authSecretStorage: new AuthSecretStorage(),
  });
  return {
    watch: async (chat, last, show) => MODELS[model].watch(chat, me, last, show),
    writer: async (chat) => (await MODELS[model].load(chat, me)).append,
    stored: () => me.$jazz.waitForAllCoValuesSync(PATIENT),
  };
}
