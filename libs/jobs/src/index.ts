export * from './job-headers.js';
export * from './job-states.js';
export * from './limits.js';
export type * from './types.js';
