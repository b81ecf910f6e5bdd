import { Bus } from '@trunkline/bus';
import type { Admin } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaClient, type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import type { Logger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';

/** An in-memory broker, the buses connected to it, and an admin client that acts as the operator. */
export class EmbeddedFixture {
  /** The warnings and errors of all buses, each followed by its fields. */
  readonly logged: string[] = [];
  readonly #buses: Bus[] = [];
  readonly #operator: Bus;

  private constructor(readonly broker: EmbeddedBroker) {
    this.#operator = this.bus('operator');
  }

  static async start(settings: Readonly<Record<string, string>> = {}): Promise<EmbeddedFixture> {
    const broker = await EmbeddedBroker.start({
      memory: true,
      set: { 'group.min.session.timeout.ms': '500', ...settings },
    });
    const fixture = new EmbeddedFixture(broker);
    await fixture.#operator.start();
    return fixture;
  }

  get admin(): Admin {
    return this.#operator.native(KafkaClient).admin();
  }

  bus(service = 'shop', options: Partial<KafkaOptions> = {}): Bus {
    const record: Logger['warn'] = (line, fields) => void this.logged.push(`${line} ${JSON.stringify(fields ?? {})}`);
    const logger = { debug: () => {}, info: () => {}, warn: record, error: record };
    const shortIntervals = { metadataMaxAgeMs: 200, heartbeatMs: 100, commitMs: 10 };
    const engine = kafka({ brokers: [this.broker.bootstrap], ...shortIntervals, ...options });
    const bus = new Bus({ service, engine, logger, clock: nodeClock, random: nodeRandom });
    this.#buses.push(bus);
    return bus;
  }

  async close(): Promise<void> {
    await Promise.all(this.#buses.map((bus) => bus.close()));
    await this.broker.close();
  }
}
