/** Prints what a token's holder can read of a stream. It runs on the clock and the ports of a fixture. */
import { readRemains } from "../support/read-remains.mjs";

const [, list] = process.argv.slice(2);
console.log(JSON.stringify(await readRemains(...JSON.parse(list))));
