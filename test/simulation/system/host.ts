import {
  KafkaClient,
  type ClientObserver,
  type ClientPorts,
  PUSH_CONNECTION,
  type Producer,
  type ProducerOptions,
} from '@trunkline/kafka-client';
import { crc32c } from '@trunkline/platform';
import { type SimNetwork, SimRandom } from '@trunkline/test-support';
import { clientPushConfig, clientUsesPush } from '../push/settings.js';
import { monitorPush } from '../push/wire-monitor.js';
import { Lifetime, type Simulator } from '../simulator.js';

export const BROKER = 'broker';
export const BOOTSTRAP = '10.0.0.1:9092';

/** Short timeouts, so that a run reaches all of them. */
const CLIENT = {
  connectTimeoutMs: 800,
  requestTimeoutMs: 2_000,
  reconnectBackoffMaxMs: 300,
  retryBackoffMaxMs: 300,
  metadataMaxAgeMs: 5_000,
};

/** Any I/O can come before the next real tick. A long delay makes that likely here. */
const TICK_US_MAX = 20_000;

/** A client process on its own machine. It can crash at any moment, and then does nothing more. */
export class SimHost {
  readonly lifetime = new Lifetime();
  readonly ports: ClientPorts;
  /** Whether its consumers, producers and buses use the push path where a broker has it. */
  readonly usesPush: boolean;

  constructor(
    readonly sim: Simulator,
    readonly network: SimNetwork,
    readonly name: string,
    readonly bootstrap = BOOTSTRAP,
    usesPush = clientUsesPush(sim.seed, name),
  ) {
    const random = new SimRandom(sim.random.below(2 ** 31));
    const clock = sim.clockOf(this.lifetime);
    this.usesPush = usesPush;
    const ownNetwork = this.usesPush ? monitorPush(network.of(name), sim, name) : network.of(name);
    this.ports = { network: ownNetwork, clock, random, crc32c, logger: sim.loggerOf(name), defer: this.#defer };
  }

  readonly #defer = (run: () => void): void => {
    this.sim.schedule(this.sim.random.below(TICK_US_MAX), 'next tick', this.lifetime, run);
  };

  get alive(): boolean {
    return this.lifetime.alive;
  }

  get nowMs(): number {
    return this.sim.nowMs;
  }

  client(observer: ClientObserver = {}): KafkaClient {
    const { bootstrap, name, sim } = this;
    const options = { ...CLIENT, ...clientPushConfig(sim.seed, name), bootstrap, clientId: name, observer };
    return new KafkaClient(options, this.ports);
  }

  /** A producer that, with the push path, shares the connection of its subscriptions. */
  producer(options: ProducerOptions): Producer {
    return this.client().producer({ ...options, ...(this.usesPush && { connectionName: PUSH_CONNECTION }) });
  }

  /** Never resolves if the process exits first. */
  pause(ms: number): Promise<void> {
    return this.sim.pause(ms * 1000, 'work', this.lifetime);
  }

  /** Runs no timer or I/O of this process for `ms`, like a synchronous computation. Does nothing if it is already blocked. */
  async blockEventLoop(ms: number): Promise<void> {
    const { sim, network, lifetime, name } = this;
    if (network.machine(name).isPaused) return;
    sim.recordFault('blocked event loop', `${name} for ${ms} ms`);
    sim.suspend(lifetime);
    network.pause(name);
    await sim.pause(ms * 1000, 'event loop resumes', new Lifetime());
    sim.resume(lifetime);
    network.resume(name);
  }

  /** Kills the process. With `resetsConnections` its peers are notified; without, the machine loses power silently. */
  crash(resetsConnections: boolean): void {
    this.sim.trace(`${this.name} ${resetsConnections ? 'is killed' : 'loses power'}`);
    this.lifetime.end();
    if (resetsConnections) this.network.kill(this.name);
    else this.network.powerOff(this.name);
  }
}
