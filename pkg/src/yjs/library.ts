/**
 * The installed Yjs, for the rules that take it as an argument.
 * These are live bindings, because the CommonJS build chooses its copy of Yjs at the first read.
 */
export {
  applyUpdate,
  applyUpdateV2,
  ContentAny,
  ContentDeleted,
  ContentString,
  compareIDs,
  createID,
  decodeUpdate,
  diffUpdateV2,
  encodeStateAsUpdate,
  encodeStateVector,
  getItem,
  getState,
  ID,
  Item,
  parseUpdateMetaV2,
  transact,
  UpdateEncoderV1,
} from "yjs";
