// Bundled with each version, so that one test can run the buses of both.
export { Bus, Reject, queue, text } from '@trunkline/bus';
export { kafka } from '@trunkline/engine-kafka';
export { redis } from '@trunkline/engine-redis';
export { nodeClock, nodeRandom } from '@trunkline/platform';
