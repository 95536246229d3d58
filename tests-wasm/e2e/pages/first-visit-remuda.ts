import { connect } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import { openPages } from "./first-visit.js";

const connection = connect("/access");
openPages((room, doc) => {
  const provider = new RemudaProvider(connection, room, doc, { presence: room === "page-0" });
  return {
    doc,
    whenSynced: provider.whenSynced,
    whenSaved: () => provider.whenArchived(),
    whenComplete: () => provider.whenProven(),
  };
});
