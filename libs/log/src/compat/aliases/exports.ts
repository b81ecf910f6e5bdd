import type { LogDependencies } from '../../log-options.js';

/** @deprecated Use {@link LogDependencies}. */
export type LogWorld = LogDependencies;
