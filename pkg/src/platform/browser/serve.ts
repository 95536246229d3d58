export { serve } from "../../runtime/host.js";
