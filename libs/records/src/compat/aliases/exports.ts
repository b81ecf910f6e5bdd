import type { ProduceContext } from '../../batch-validator.js';

/** @deprecated Use {@link ProduceContext}. */
export type ProduceWorld = ProduceContext;
