import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  QUICK_JAVA,
  type TestProcess,
  apacheKafkaJars,
  describeUnless,
  freePort,
  startBrokerProcess,
  whyLeftOut,
} from '@trunkline/test-support';
import { run } from './client-process.js';
import { KafkaTools } from './kafka-tools.js';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');

describeUnless(skipReason, 'Apache Kafka’s tools on the broker app', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-tools-'));
  let broker: TestProcess;
  let address: string;

  beforeAll(async () => {
    const port = await freePort();
    address = `127.0.0.1:${port}`;
    broker = await startBrokerProcess(port, dataDir, { 'num.partitions': '3', 'http.listener': 'off' });
  });
  afterAll(async () => {
    await broker.kill();
    rmSync(dataDir, { recursive: true, force: true });
  });

  const java = (tool: string, args: readonly string[], input = ''): Promise<string> =>
    run(
      'java',
      [...QUICK_JAVA, '-Xmx256M', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', `${jars}/*`, tool, ...args],
      input,
    );
  const words = (text: string): string[] => text.split(' ');
  const topics = (...args: string[]): Promise<string> =>
    java('org.apache.kafka.tools.TopicCommand', ['--bootstrap-server', address, ...args]);
  const events = (output: string, name: string): Record<string, unknown>[] =>
    output
      .split('\n')
      .filter((line) => line.startsWith('{'))
      .map((line) => JSON.parse(line) as Record<string, unknown>)
      .filter((event) => event['name'] === name);

  it('create, alter, describe, list and delete topics', async () => {
    await topics('--create', '--topic', 'tools', '--partitions', '2', '--config', 'retention.ms=60000');
    await topics('--alter', '--topic', 'tools', '--partitions', '5');
    const described = await topics('--describe', '--topic', 'tools');
    expect(described).toMatch(/PartitionCount: 5\s+ReplicationFactor: 1\s+Configs: .*retention\.ms=60000/);
    expect(await topics('--list')).toContain('tools');
    await topics('--delete', '--topic', 'tools');
    expect(await topics('--list')).not.toContain('tools');
  });

  it('alter and describe configs', async () => {
    await topics('--create', '--topic', 'configured');
    const configs = (...args: string[]): Promise<string> =>
      java('kafka.admin.ConfigCommand', ['--bootstrap-server', address, '--entity-type', 'topics', ...args]);
    await configs('--entity-name', 'configured', '--alter', '--add-config', 'max.message.bytes=2000000');
    expect(await configs('--entity-name', 'configured', '--describe')).toContain('max.message.bytes=2000000');
    await configs('--entity-name', 'configured', '--alter', '--delete-config', 'max.message.bytes');
    expect(await configs('--entity-name', 'configured', '--describe')).not.toContain('max.message.bytes=2000000');
  });

  it('describe, downgrade and upgrade features, and change the log level', async () => {
    const tools = new KafkaTools(jars!, address);
    try {
      const finalized = async () =>
        [...(await tools.run('kafka-features describe')).matchAll(/Feature: (\S+).*FinalizedVersionLevel: (\S+)/g)]
          .map(([, feature, level]) => `${feature}=${level}`)
          .join(' ');
      const levels = (transactions: number) =>
        'eligible.leader.replicas.version=1 group.version=1 kraft.version=0 metadata.version=4.3-IV0 ' +
        `share.version=1 transaction.version=${transactions}`;
      expect(await finalized()).toBe(levels(2));
      await tools.run('kafka-features disable --feature transaction.version');
      expect(await finalized()).toBe(levels(0));
      expect(await tools.run('kafka-features upgrade --feature streams.version=1')).toContain('does not support it');
      await tools.run('kafka-features upgrade --feature transaction.version=2');
      expect(await finalized()).toBe(levels(2));
      await tools.run('kafka-configs --broker-logger 1 --alter --add-config root=ERROR');
      expect(await tools.run('kafka-configs --broker-logger 1 --describe')).toContain('root=ERROR');
    } finally {
      await tools.close();
    }
  });

  it('produce with the console producer and consume with the console consumer', async () => {
    await topics('--create', '--topic', 'console');
    const input = Array.from({ length: 20 }, (_, index) => `line ${index}\n`).join('');
    await java('org.apache.kafka.tools.ConsoleProducer', ['--bootstrap-server', address, '--topic', 'console'], input);
    const read = await java(
      'org.apache.kafka.tools.consumer.ConsoleConsumer',
      words(`--bootstrap-server ${address} --topic console --from-beginning --max-messages 20 --group console`),
    );
    expect(read.trim().split('\n').toSorted()).toEqual(input.trim().split('\n').toSorted());
    const groups = await java(
      'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
      words(`--bootstrap-server ${address} --describe --group console`),
    );
    expect(groups).toMatch(/console\s+console\s+\d+\s+\d+\s+\d+\s+0/);
  });

  it('verify that a consumer receives exactly the acknowledged records', async () => {
    await topics('--create', '--topic', 'verified', '--partitions', '2');
    const produced = await java(
      'org.apache.kafka.tools.VerifiableProducer',
      words(`--bootstrap-server ${address} --topic verified --max-messages 500 --acks -1`),
    );
    const acknowledged = events(produced, 'producer_send_success');
    expect(acknowledged).toHaveLength(500);
    expect(events(produced, 'producer_send_error')).toEqual([]);
    const consumed = await java(
      'org.apache.kafka.tools.VerifiableConsumer',
      words(
        `--bootstrap-server ${address} --topic verified --group-id verified --max-messages 500 --reset-policy earliest --verbose`,
      ),
    );
    const identify = ({ partition, offset, value }: Record<string, unknown>): string =>
      JSON.stringify([partition, offset, value]);
    expect(events(consumed, 'record_data').map(identify).toSorted()).toEqual(acknowledged.map(identify).toSorted());
    const last = events(consumed, 'offsets_committed').at(-1);
    expect(last).toMatchObject({ success: true });
  });
});
