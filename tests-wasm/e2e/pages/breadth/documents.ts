/** The actions of an editor of one document. The floor is y-websocket, with y-indexeddb in a page. */
import { connect } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import { IndexeddbPersistence } from "y-indexeddb";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { Progress } from "./progress.js";
import { type Environment, storageOf } from "./settings.js";

export async function start(environment: Environment) {
  const doc = new Y.Doc();
  const text = doc.getText();
  const length = new Progress();
  text.observe(() => length.set(text.length));

  return {
    /** Connects, and waits until the text has this length. */
    async open(name: string, characters: number, yjsServer: string): Promise<void> {
      const { client, origin, user, WebSocket: WebSocketPolyfill } = environment;
      if (client === "plain") {
        new WebsocketProvider(yjsServer, name, doc, { WebSocketPolyfill, disableBc: true });
        if ("indexedDB" in globalThis) new IndexeddbPersistence(name, doc);
      } else {
        new RemudaProvider(connect(`${origin}/access`, { token: user, ...storageOf(environment) }), name, doc);
      }
      await length.reach(characters);
    },
    shows: (characters: number): Promise<void> => length.reach(characters),
    type: async (): Promise<void> => text.insert(0, "x"),
  };
}
