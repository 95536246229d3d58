/** Jazz's sync server, with SQLite and the native cryptography that Jazz advises for Node. */
import type { AddressInfo } from "node:net";
import { NapiCrypto } from "cojson/crypto/NapiCrypto";
import { startSyncServer } from "jazz-run/startSyncServer";

const crypto = await NapiCrypto.create();
const server = await startSyncServer({ host: "127.0.0.1", port: "0", inMemory: false, db: "jazz/sync.db", crypto });
console.log(`listening on http://127.0.0.1:${(server.address() as AddressInfo).port}`);
