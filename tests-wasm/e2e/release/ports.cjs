// Preloaded into a Node program and its worker threads, to lead the addresses of a capture to today's ports.
const { Socket } = require("node:net");

const ports = JSON.parse(process.env.REMUDA_TEST_PORTS);
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  const [options] = args.flat();
  if (options.port in ports) options.port = ports[options.port];
  return connect.apply(this, args);
};
