/** Publishes snapshots of Yjs documents whose authors have left. `yjs` is a peer dependency. */
export { type KeeperOptions, keepDocuments } from "./yjs/keeper.js";
