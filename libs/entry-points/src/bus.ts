export * from '@trunkline/bus/api';
// What `new Bus()` needs when no Nest module supplies it.
export type { Clock, LogFields, Logger, Random } from '@trunkline/kernel';
export { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
