/** Decodes a WebAssembly file that the build embedded as gzipped base64. */
export function unpackWasm(base64: string): Response {
  const text = atob(base64);
  const packed = new Response(new Uint8Array(text.length).map((_, at) => text.charCodeAt(at)));
  const headers = { "content-type": "application/wasm" };
  return new Response(packed.body?.pipeThrough(new DecompressionStream("gzip")), { headers });
}
