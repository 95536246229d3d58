// Node.js 20: node main.js FILE PROVIDER_URL
import { readFile } from "node:fs/promises";
import { connect } from "remuda";
import { audit } from "remuda/verify";

const report = await audit(await readFile(process.argv[2]));
const remuda = await connect(process.argv[3]);
const { durable } = await (await remuda.append({ lane: "chat", payload: "hello" })).durable;
await remuda.close();
console.log(JSON.stringify({ verdict: report.verdict, verified: report.assurance[0].verified, durable }));
