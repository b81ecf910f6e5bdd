import { Bus } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

/**
 * An engine with default settings on the local `broker` or `redis`. `port` may list the ports of several brokers.
 * `jobStore` is passed to the engine if it is given.
 */
export function createEngine({ system = 'broker', port, jobStore }) {
  const brokers = [port].flat().map((one) => `127.0.0.1:${one}`);
  const options = jobStore === undefined ? {} : { jobStore };
  return system === 'redis' ? redis({ url: `redis://${brokers[0]}`, ...options }) : kafka({ brokers, ...options });
}

/** A bus with default settings on such an engine. */
export function createBus({ service = 'bench', ...address }) {
  return new Bus({ service, engine: createEngine(address), clock: nodeClock, random: nodeRandom });
}
