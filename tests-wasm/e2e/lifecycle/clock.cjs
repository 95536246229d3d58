// Preloaded into the program and its worker threads. They share one clock offset, which the program can change.
const { getEnvironmentData, setEnvironmentData } = require("node:worker_threads");

const offset = getEnvironmentData("clock") ?? new Float64Array(new SharedArrayBuffer(8));
setEnvironmentData("clock", offset);
const { now } = Date;
Date.now = () => now() + offset[0];

exports.setClock = (aheadMs) => offset.fill(aheadMs);
