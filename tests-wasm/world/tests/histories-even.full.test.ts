import { testSeeds } from "./histories.js";

testSeeds("even");
