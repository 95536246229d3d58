import { testFaults } from "./catch.js";

testFaults("even");
