import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  APACHE_KAFKA_REFERENCE_VERSION,
  type ApacheKafka,
  type TestProcess,
  apacheKafkaJars,
  describeUnless,
  freePort,
  startApacheKafka,
  startBrokerProcess,
  whyLeftOut,
} from '@trunkline/test-support';
import { freePortPair } from '../../conformance/client/brokers.js';
import { Conversation } from './conversation.js';
import type { Scenario } from './scenario.js';
import { SCENARIOS } from './scenarios/index.js';

/** Both brokers use these settings, so that their responses are comparable. */
const SETTINGS = {
  'node.id': '1',
  'num.partitions': '2',
  'offsets.topic.num.partitions': '4',
  'group.initial.rebalance.delay.ms': '0',
  'group.consumer.assignment.interval.ms': '0',
  'log.cleaner.backoff.ms': '100',
  'group.share.min.record.lock.duration.ms': '1000',
  'auto.create.topics.enable': 'true',
};

const areJarsMissing = apacheKafkaJars() === undefined;
const skipReason = areJarsMissing
  ? 'the Apache Kafka jars are missing: run npm run kafka:jars'
  : whyLeftOut('Apache Kafka', APACHE_KAFKA_REFERENCE_VERSION);

describeUnless(skipReason, 'responses of Apache Kafka 4.3.1 and our broker to the same requests', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-differential-'));
  const run = Date.now().toString(36);
  const counts = { equal: 0, intentional: 0 };
  let kafka: ApacheKafka;
  let broker: TestProcess;
  let ports: { readonly kafka: number; readonly ours: number };

  beforeAll(async () => {
    ports = { kafka: await freePortPair(), ours: await freePort() };
    broker = await startBrokerProcess(ports.ours, dataDir, { ...SETTINGS, 'http.listener': 'off' });
    kafka = await startApacheKafka({
      version: APACHE_KAFKA_REFERENCE_VERSION,
      port: ports.kafka,
      properties: SETTINGS,
    });
  });
  afterAll(async () => {
    await broker.kill();
    await kafka.close();
    rmSync(dataDir, { recursive: true, force: true });
    const { equal, intentional } = counts;
    console.log(`differential: ${SCENARIOS.length} scenarios, ${equal} equal, ${intentional} intentionally different`);
  });

  const runScenario = async (port: number, scenario: Scenario): Promise<readonly unknown[]> => {
    const conversation = new Conversation(port, run);
    try {
      await scenario.run(conversation);
      return conversation.steps;
    } finally {
      conversation.close();
    }
  };

  it.each(SCENARIOS.map((scenario) => [scenario.name, scenario] as const))('%s', async (_name, scenario) => {
    const [theirs, ours] = await Promise.all([runScenario(ports.kafka, scenario), runScenario(ports.ours, scenario)]);
    if (scenario.intentionalDifference === undefined) {
      expect(ours).toEqual(theirs);
      counts.equal += 1;
    } else {
      expect(ours).not.toEqual(theirs);
      counts.intentional += 1;
    }
  });
});
