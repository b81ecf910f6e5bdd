export * from '@trunkline/bus';
export * from './api.js';
export type * from './compat/aliases/exports.js';
