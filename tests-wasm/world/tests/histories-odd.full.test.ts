import { testSeeds } from "./histories.js";

testSeeds("odd");
