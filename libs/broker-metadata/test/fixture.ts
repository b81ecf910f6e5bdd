import { nodeId, offset, type Decision, type NodeId, type Random, type Uuid } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { Controller } from '../src/controller/controller.js';
import type { BrokerRegistration } from '../src/controller/nodes/broker-registration.js';
import { SUPPORTED_FEATURES } from '../src/controller/features.js';
import type { StaticBrokerConfig } from '../src/config/effective.js';
import { emptyImage, stepImage, type LoadedImage } from '../src/image/image-loader.js';
import type { MetadataRecord } from '../src/records.js';
import type { NewTopic } from '../src/controller/topics/topic-decisions.js';

/** Builds the static config of a node. */
export function staticConfig(settings: Readonly<Record<string, string>> = {}, id = 1): StaticBrokerConfig {
  return { nodeId: nodeId(id), values: new Map(Object.entries(settings)) };
}

/** A topic with the broker's defaults. */
export function newTopic(name: string, over: Partial<NewTopic> = {}): NewTopic {
  return { name, partitionCount: -1, replicationFactor: -1, assignments: [], configs: [], ...over };
}

/** Builds a broker registration. */
export function registration(id: number, random: Random, rack: string | null = null): BrokerRegistration {
  return {
    brokerId: id as NodeId,
    incarnationId: random.uuid(),
    endPoints: [{ name: 'PLAINTEXT', host: `host-${id}`, port: 9092, securityProtocol: 0 }],
    features: SUPPORTED_FEATURES,
    rack,
    logDirs: [random.uuid()],
  };
}

/** A random source whose generator can be replaced after it was injected. */
export class SwappableRandom implements Random {
  constructor(public inner: SimRandom) {}

  below(limit: number): number {
    return this.inner.below(limit);
  }

  uuid(): Uuid {
    return this.inner.uuid();
  }
}

/** A controller and the image of its records, without a log. */
export class ControllerFixture {
  readonly random: SwappableRandom;
  readonly controller: Controller;
  readonly records: MetadataRecord[] = [];
  image: LoadedImage = emptyImage('cluster');

  constructor(seed = 1, statics: StaticBrokerConfig = staticConfig()) {
    this.random = new SwappableRandom(new SimRandom(seed));
    this.controller = new Controller({ random: this.random, statics });
  }

  /** Replays a decision's records into both, and returns its response. */
  commit<Response>({ records, response }: Decision<MetadataRecord, Response>): Response {
    for (const record of records) this.controller.replay(record);
    this.records.push(...records);
    if (records.length > 0) this.image = stepImage(this.image, records, offset(this.records.length)).image;
    return response;
  }

  /** Registers brokers. */
  withBrokers(...ids: readonly number[]): this {
    for (const id of ids) this.commit(this.controller.registerBroker(registration(id, this.random)));
    return this;
  }
}
