export * from '@trunkline/bus';
export * from './api.js';
export type * from './deprecated.js';
