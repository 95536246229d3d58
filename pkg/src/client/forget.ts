/** The code that a device needs only once something is erased. */

export { eraseOrphans, eraseOwn, resumeErasures } from "./erase.js";
export { takeOrders } from "./forget-lanes.js";
export { forgetTenant } from "./forget-tenant.js";
export { fetchOrders } from "./order-list.js";
