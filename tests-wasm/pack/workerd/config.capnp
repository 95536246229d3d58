using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    (name = "main", worker = (modules = [(name = "main.js", esModule = embed "dist/main.js")], compatibilityDate = "2025-01-01")),
    # The worker reaches no network.
    (name = "internet", network = (allow = [])),
  ],
);
