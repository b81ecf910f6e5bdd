export * from '@trunkline/bus/engine';
export type { Clock, LogFields, Logger, Random, Timer } from '@trunkline/kernel';
