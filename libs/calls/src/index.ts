export * from './frames.js';
export * from './limits.js';
export { QueueBudget } from './queue-budget.js';
export type { CallPeer } from './routed-request.js';
export { CallRouter, type CallRouterOptions } from './router.js';
