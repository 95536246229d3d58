/** The code that a device needs only once the owner has erased something. */

export { takeOrders } from "./forget-lanes.js";
export { forgetTenant } from "./forget-tenant.js";
export { fetchOrders } from "./order-list.js";
