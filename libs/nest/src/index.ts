export * from '@trunkline/bus';
export * from './api.js';
// For the console's module. The `trunkline` package does not export it.
export { registriesFor } from './metrics/registries.js';
export type * from './compat/aliases/exports.js';
