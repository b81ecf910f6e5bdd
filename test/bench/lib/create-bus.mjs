// Earlier releases run this file too, and have no `combined`.
import * as library from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

/**
 * An engine with default settings on the local `broker` or `redis`. `port` may list the ports of several brokers.
 * `jobStore` is passed to the engine if it is given. The system `combined` takes two such addresses.
 * Each suite chooses how its Redis persists, so the engine accepts any.
 */
export function createEngine({ system = 'broker', port, jobStore, topics, rest }) {
  if (system === 'combined')
    return Reflect.get(library, system)({ topics: createEngine(topics), rest: createEngine(rest) });
  const brokers = [port].flat().map((one) => `127.0.0.1:${one}`);
  const options = jobStore === undefined ? {} : { jobStore };
  return system === 'redis'
    ? redis({ url: `redis://${brokers[0]}`, durability: 'none', ...options })
    : kafka({ brokers, ...options });
}

/** A bus with default settings on such an engine. */
export function createBus({ service = 'bench', ...address }) {
  return new library.Bus({ service, engine: createEngine(address), clock: nodeClock, random: nodeRandom });
}

/** The members of a bus that are not for applications. Earlier releases have them on the bus itself. */
export function internalsOf(bus) {
  return bus[Symbol.for('trunkline.bus.internals')] ?? bus;
}
