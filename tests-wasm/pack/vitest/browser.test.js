import { memoryProvider } from "remuda/testing";
import { testFeatures } from "./features.js";

testFeatures(memoryProvider, (provider) => provider.member(), false);
