import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { CreateTopics, DescribeLogDirs } from '@trunkline/kafka-protocol';
import {
  QUICK_JAVA,
  RawClient,
  type TestProcess,
  apacheKafkaJars,
  describeUnless,
  freePort,
  startBrokerProcess,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { run } from './client-process.js';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');

interface Described {
  readonly brokers: readonly {
    readonly logDirs: readonly {
      readonly logDir: string;
      readonly error: string | null;
      readonly partitions: readonly { readonly partition: string; readonly size: number; readonly isFuture: boolean }[];
    }[];
  }[];
}

describeUnless(skipReason, 'Apache Kafka’s tools on a broker with two data directories', () => {
  const root = mkdtempSync(join(tmpdir(), 'trunkline-tools-dirs-'));
  const dirs = [join(root, 'a'), join(root, 'b')] as const;
  let broker: TestProcess;
  let port: number;

  beforeAll(async () => {
    port = await freePort();
    broker = await startBrokerProcess(port, dirs.join(), { 'http.listener': 'off', 'node.id': '1' });
  });
  afterAll(async () => {
    await broker.kill();
    rmSync(root, { recursive: true, force: true });
  });

  const java = (tool: string, args: readonly string[]): Promise<string> => {
    const options = [...QUICK_JAVA, '-Xmx256M', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', `${jars}/*`];
    return run('java', [...options, tool, '--bootstrap-server', `127.0.0.1:${port}`, ...args]);
  };
  const describeDirs = async (): Promise<Readonly<Record<string, readonly string[]>>> => {
    const output = await java('org.apache.kafka.tools.LogDirsCommand', ['--describe', '--topic-list', 'moved']);
    const { brokers } = JSON.parse(output.split('\n').find((line) => line.startsWith('{'))!) as Described;
    const rows = brokers.flatMap(({ logDirs }) =>
      logDirs.map(({ logDir, error, partitions }) => {
        expect(error).toBeNull();
        return [logDir, partitions.map(({ partition }) => partition)] as const;
      }),
    );
    return Object.fromEntries(rows);
  };

  it('describe the directories and move a partition from one to the other', async () => {
    const client = await RawClient.connect(port);
    const topic = { name: 'moved', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
    await client.send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
    const whereIs = async (): Promise<readonly string[]> => {
      const { results } = await client.send(DescribeLogDirs, 4, { topics: [{ topic: 'moved', partitions: [0] }] });
      return results.filter(({ topics }) => topics.length > 0).map(({ logDir }) => logDir);
    };
    const [from] = await whereIs();
    const to = dirs.find((dir) => dir !== from)!;
    const plan = join(root, 'plan.json');
    const partitions = [{ topic: 'moved', partition: 0, replicas: [1], log_dirs: [to] }];
    writeFileSync(plan, JSON.stringify({ version: 1, partitions }));
    const reassign = (...args: readonly string[]): Promise<string> =>
      java('org.apache.kafka.tools.reassign.ReassignPartitionsCommand', ['--reassignment-json-file', plan, ...args]);
    const started = await reassign('--execute', '--replica-alter-log-dirs-throttle', '1000000');
    expect(started).toContain(`Successfully started moving log directory to ${to} for replica moved-0 with broker 1`);
    await until('the partition has moved', async () => (await whereIs()).join() === to);
    expect(await reassign('--verify')).toContain('Reassignment of replica moved-0-1 completed successfully');
    expect(await describeDirs()).toEqual({ [from!]: [], [to]: ['moved-0'] });
    client.close();
  });
});
