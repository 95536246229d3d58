import { testFaults } from "./catch.js";

testFaults("odd");
