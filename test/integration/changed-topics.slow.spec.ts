import { afterAll, beforeAll } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { describeChangedTopics } from '../conformance/changed-topics.js';

let broker: EmbeddedBroker;
beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true });
});
afterAll(() => broker.close());

describeChangedTopics(() => broker.bootstrap);
