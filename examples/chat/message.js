/** @typedef {{ text: string, file?: import("remuda/files").FileReference | undefined }} Chat */

/** Any member can append any JSON. @type {(value: any) => Chat} */
export function parse({ text, file }) {
  if (typeof text !== "string" || (file && typeof file.name !== "string")) throw new TypeError("Not a chat message.");
  return { text, file };
}
