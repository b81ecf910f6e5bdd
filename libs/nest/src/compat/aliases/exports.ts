import type { BusSelector } from '../../decorators/handler-metadata.js';
import type { HandlerResult } from '../../decorators/handler-decorators.js';
import type { HealthSource } from '../../health.js';

/** @deprecated Use `HandlerResult`. */
export type Answer<T> = HandlerResult<T>;

/** @deprecated Use `BusSelector`. */
export type OnBus = BusSelector;

/** @deprecated Use `HealthSource`. */
export type Watched = HealthSource;
