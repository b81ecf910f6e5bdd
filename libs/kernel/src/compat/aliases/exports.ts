import { SerialQueue, SerialQueueFull } from '../../serial-queue.js';

/** @deprecated Use {@link SerialQueue}. */
export const Lane: typeof SerialQueue = SerialQueue;
/** @deprecated Use {@link SerialQueue}. */
export type Lane = SerialQueue;

/** @deprecated Use {@link SerialQueueFull}. */
export const LaneFull: typeof SerialQueueFull = SerialQueueFull;
/** @deprecated Use {@link SerialQueueFull}. */
export type LaneFull = SerialQueueFull;
