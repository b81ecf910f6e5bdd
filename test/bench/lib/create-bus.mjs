import { Bus } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

/**
 * A bus with default settings on the local `broker` or `redis`. `port` may list the ports of several brokers.
 * `jobStore` is passed to the engine if it is given.
 */
export function createBus({ system = 'broker', port, jobStore }) {
  const brokers = [port].flat().map((one) => `127.0.0.1:${one}`);
  const options = jobStore === undefined ? {} : { jobStore };
  const engine =
    system === 'redis' ? redis({ url: `redis://${brokers[0]}`, ...options }) : kafka({ brokers, ...options });
  return new Bus({ service: 'bench', engine, clock: nodeClock, random: nodeRandom });
}
