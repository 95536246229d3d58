import { startProvider } from "remuda/testing/node";
import { testFeatures } from "./features.js";

testFeatures(startProvider, (provider) => provider.url, true);
