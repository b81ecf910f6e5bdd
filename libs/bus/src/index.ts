export * from './api.js';
export * from './compat/aliases/exports.js';
