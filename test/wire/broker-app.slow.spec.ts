import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import {
  AddOffsetsToTxn,
  ApiVersions,
  Fetch,
  FindCoordinator,
  InitProducerId,
  Metadata,
} from '@trunkline/kafka-protocol';
import { RawClient, freePort, until, itUnless, whyNotPosix } from '@trunkline/test-support';

// Under Wine the checkout of the specs is not built, so the program comes from the installed package.
const app = process.env['TRUNKLINE_WINDOWS_APP'];
const ROOT = app === undefined ? fileURLToPath(new URL('../..', import.meta.url)) : join(app, 'node_modules/trunkline');
const BIN = join(ROOT, 'apps/broker/bin/trunkline-broker.js');
const STEP_TIMEOUT_MS = app === undefined ? 30_000 : 120_000;
jest.setTimeout(2 * STEP_TIMEOUT_MS);

/** The broker program as a user starts it, with stdout and stderr captured separately. */
class Program {
  stdout = '';
  stderr = '';
  code: number | null | undefined;
  readonly child: ChildProcess;
  readonly exited: Promise<number | null>;

  constructor(args: readonly string[], environment: Readonly<Record<string, string>> = {}) {
    const { NODE_OPTIONS: _ours, ...inherited } = process.env;
    this.child = spawn(process.execPath, [BIN, ...args], { env: { ...inherited, ...environment } });
    this.child.stdout!.on('data', (bytes: Buffer) => (this.stdout += bytes.toString()));
    this.child.stderr!.on('data', (bytes: Buffer) => (this.stderr += bytes.toString()));
    this.exited = new Promise((resolve) => this.child.once('close', (code) => resolve((this.code = code))));
  }

  async ready(): Promise<this> {
    await until(`ready (${this.stderr})`, () => this.stdout.includes('\n') || this.code !== undefined, STEP_TIMEOUT_MS);
    if (this.code !== undefined) throw new Error(`exited with code ${this.code}: ${this.stderr}`);
    return this;
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.child.kill(signal);
    return this.exited;
  }
}

let dir: string;
let port: number;
const programs: Program[] = [];
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'trunkline-app-'));
  port = await freePort();
});
afterEach(async () => {
  await Promise.all(programs.splice(0).map((program) => program.stop('SIGKILL')));
  rmSync(dir, { recursive: true, force: true });
});

function start(flags: readonly string[] = [], environment: Readonly<Record<string, string>> = {}): Program {
  const listeners = ['--listeners', `PLAINTEXT://127.0.0.1:${port}`, '--data-dir', dir, '--http', 'off'];
  const program = new Program(['start', ...listeners, ...flags], environment);
  programs.push(program);
  return program;
}

const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' };

describe('the broker program', () => {
  itUnless(
    whyNotPosix('signals'),
    'prints one line when it accepts connections, logs to stderr, and exits with code 0 on SIGTERM',
    async () => {
      const program = await start(['--log-level', 'debug']).ready();
      const client = await RawClient.connect(port);
      expect((await client.send(ApiVersions, 3, software)).errorCode).toBe(0);
      expect(await program.stop()).toBe(0);
      await client.closed;
      expect(program.stdout).toBe(`ready PLAINTEXT://127.0.0.1:${port}\n`);
      expect(program.stderr).toContain('SIGTERM: shutting down');
    },
  );

  it('reads settings from a file, the environment and flags', async () => {
    writeFileSync(join(dir, 'server.properties'), 'num.partitions=2\nnode.id=42\n');
    await start(['--config', join(dir, 'server.properties')], { TRUNKLINE_NUM_PARTITIONS: '3' }).ready();
    const client = await RawClient.connect(port);
    const request = { topics: [{ name: 'made' }], allowAutoTopicCreation: true };
    const { brokers, topics } = await client.send(Metadata, 9, request);
    expect([brokers[0]?.nodeId, topics[0]?.partitions.length]).toEqual([42, 3]);
    client.close();
  });

  itUnless(whyNotPosix('signals'), 'keeps its data after a graceful shutdown and after a kill', async () => {
    const clusters: (string | null)[] = [];
    for (const signal of ['SIGTERM', 'SIGKILL', 'SIGTERM'] as const) {
      const program = await start().ready();
      const client = await RawClient.connect(port);
      const request = { topics: [{ name: 'kept' }], allowAutoTopicCreation: clusters.length === 0 };
      const { clusterId, topics } = await client.send(Metadata, 9, request);
      expect(topics[0]?.errorCode).toBe(0);
      clusters.push(clusterId);
      await program.stop(signal);
    }
    expect(new Set(clusters).size).toBe(1);
  });

  itUnless(whyNotPosix('signals'), 'exits immediately although a fetch is waiting', async () => {
    const program = await start().ready();
    const client = await RawClient.connect(port);
    await client.send(Metadata, 9, { topics: [{ name: 'quiet' }], allowAutoTopicCreation: true });
    const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }];
    const parked = client.send(Fetch, 11, { maxWaitMs: 60_000, minBytes: 1, topics: [{ topic: 'quiet', partitions }] });
    parked.catch(() => {});
    const signalledMs = performance.now();
    expect(await program.stop('SIGINT')).toBe(0);
    expect(performance.now() - signalledMs).toBeLessThan(3000);
  });
});

describe('a failed start exits with code 1 and an error message', () => {
  const stderrOfFailure = async (program: Program): Promise<string> => {
    expect(await program.exited).toBe(1);
    expect(program.stdout).toBe('');
    return program.stderr;
  };

  it('when the port is in use', async () => {
    const other = createServer().listen(port, '127.0.0.1');
    await new Promise((resolve) => other.once('listening', resolve));
    const stderr = await stderrOfFailure(start());
    expect(stderr).toContain(`cannot listen on 127.0.0.1:${port}: the port is in use by another process`);
    expect(stderr).toContain('--listeners');
    other.close();
  });

  it('when another process uses the directory, without disturbing that process', async () => {
    await start().ready();
    const first = port;
    port = await freePort();
    const stderr = await stderrOfFailure(start());
    expect(stderr).toContain(`the data directory ${dir} cannot be used: it is locked by another process`);
    const client = await RawClient.connect(first);
    expect((await client.send(ApiVersions, 3, software)).errorCode).toBe(0);
    client.close();
  });

  itUnless(whyNotPosix('paths'), 'when the directory cannot be created', async () => {
    writeFileSync(join(dir, 'file'), '');
    expect(await stderrOfFailure(start(['--data-dir', join(dir, 'file', 'below')]))).toContain(
      'the path is not a directory',
    );
    expect(await stderrOfFailure(start(['--data-dir', '/proc/no/such']))).toContain(
      'the data directory /proc/no/such cannot be',
    );
  });

  it('when a setting is invalid', async () => {
    expect(await stderrOfFailure(start(['--set', 'num.partition=1']))).toContain('did you mean num.partitions?');
    expect(await stderrOfFailure(start(['--set', 'flush=never']))).toContain('the command line: Invalid value never');
    expect(await stderrOfFailure(start(['--sett', 'x=1']))).toContain("unknown option '--sett'");
  });

  it('when the directory belongs to another node', async () => {
    await (await start().ready()).stop();
    expect(await stderrOfFailure(start(['--set', 'node.id=7']))).toContain('node.id=1');
  });

  it('when a cluster node is given a different base port, and leaves the cluster plan unchanged', async () => {
    const plan = JSON.stringify({ voters: 3, basePort: 20_000, settings: {}, clusterId: 'c', formatted: [] });
    writeFileSync(join(dir, 'cluster.json'), plan);
    const node = new Program(['cluster', 'start-node', '1', '--base-port', '30000', '--data-dir', dir]);
    programs.push(node);
    expect(await stderrOfFailure(node)).toContain('has base port 20000, which cannot change');
    expect(readFileSync(join(dir, 'cluster.json'), 'utf8')).toBe(plan);
  });
});

describe('the command line', () => {
  function run(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Program {
    const program = new Program(args, environment);
    programs.push(program);
    return program;
  }

  it.each([[[]], [['start']]])('takes a Kafka properties file saved by PowerShell after %j', async (command) => {
    const file = join(dir, 'server.properties');
    const lines = [
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:0`,
      'controller.listener.names=CONTROLLER',
      'num.io.threads=8',
      'socket.send.buffer.bytes=102400',
      'node.id=42',
    ];
    writeFileSync(file, `\ufeff${lines.join('\r\n')}\r\n`, 'utf16le');
    const program = await run([...command, file, '--http', 'off'], { TRUNKLINE_DATA_DIR: join(dir, 'data') }).ready();
    await program.stop();
    expect(readFileSync(join(dir, 'data', 'meta.properties'), 'utf8')).toContain('node.id=42');
    expect(program.stderr.match(/no effect.*/g)).toEqual([
      'no effect on this broker: num.io.threads, socket.send.buffer.bytes',
    ]);
  });

  it.each([
    [['strat'], "unknown command 'strat'"],
    [['cluster', 'strat-node', '1'], `unknown command 'strat-node'; "cluster" has only "start-node"`],
    [['absent.properties'], 'absent.properties: no such file'],
    [['a.properties', 'b.properties'], 'too many arguments'],
    [['a.properties', '--config', 'b.properties'], 'only one properties file'],
    [['format', '--cluster-id', 'c', '--node-id', '1'], 'format requires --data-dir'],
  ])('rejects %j', async (args, message) => {
    const program = run(args, { TRUNKLINE_DATA_DIR: '' });
    expect([await program.exited, program.stderr]).toEqual([1, expect.stringContaining(message)]);
  });

  it('uses TRUNKLINE_DATA_DIR for format and cluster', async () => {
    const environment = { TRUNKLINE_DATA_DIR: dir };
    expect(await run(['format', '--cluster-id', 'c', '--node-id', '1'], environment).exited).toBe(0);
    expect(readFileSync(join(dir, 'meta.properties'), 'utf8')).toContain('cluster.id=c');
    const node = run(['cluster', 'start-node', '1'], environment);
    await node.exited;
    expect(node.stderr).toContain(`there is no cluster in ${dir};`);
  });

  it('does not save an invalid setting in the plan of a cluster', async () => {
    const cluster = run(['cluster', '--data-dir', dir, '--base-port', String(port), '--set', 'num.partition=1']);
    expect([await cluster.exited, cluster.stderr]).toEqual([
      1,
      expect.stringContaining('did you mean num.partitions?'),
    ]);
    expect(existsSync(join(dir, 'cluster.json'))).toBe(false);
  });

  it('prints the version of the package', async () => {
    const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
    const program = run(['--version']);
    expect([await program.exited, program.stdout]).toEqual([0, `${version}\n`]);
  });

  it('prints every setting as a table and as JSON', async () => {
    const [table, json] = [run(['settings']), run(['settings', '--json'])];
    expect(await Promise.all([table.exited, json.exited])).toEqual([0, 0]);
    expect(table.stdout).toMatch(/^num\.partitions +yes +1 /m);
    expect(table.stdout).toMatch(/^num\.io\.threads +no +8 /m);
    const rows = JSON.parse(json.stdout);
    expect(rows).toContainEqual({
      name: 'log.level',
      default: 'info',
      hasEffect: true,
      description: expect.any(String),
    });
    expect(rows).toHaveLength(table.stdout.trimEnd().split('\n').length - 1);
  });
});

describe('health and metrics', () => {
  it('are served over HTTP, and the start fails if an explicitly requested port is in use', async () => {
    const http = await freePort();
    await start(['--http', `127.0.0.1:${http}`, '--set', 'offsets.topic.num.partitions=1']).ready();
    const get = async (path: string): Promise<[number, string]> => {
      const response = await fetch(`http://127.0.0.1:${http}${path}`);
      return [response.status, await response.text()];
    };
    expect(await get('/health/live')).toEqual([200, '{"status":"live"}']);
    expect(await get('/health/ready')).toEqual([
      200,
      `{"status":"ready","listeners":["PLAINTEXT://127.0.0.1:${port}"]}`,
    ]);
    const client = await RawClient.connect(port);
    await client.send(ApiVersions, 3, software);
    const transactionalId = 'tx';
    await client.send(FindCoordinator, 3, { keyType: 1, key: transactionalId });
    await client.send(InitProducerId, 5, { transactionalId, transactionTimeoutMs: 60_000 });
    await client.send(AddOffsetsToTxn, 3, { transactionalId, producerId: 0n, producerEpoch: 0, groupId: 'g' });
    const [, metrics] = await get('/metrics');
    expect(metrics).toMatch(/^trunkline_transactions_open 1$/m);
    expect(metrics).toMatch(/^trunkline_transactions_committed_total 0$/m);
    expect(metrics).toMatch(/^kafka_server_replicamanager_partitionswithlatetransactionscount 0$/m);
    expect(metrics).toContain('kafka_network_requestmetrics_requests_total{request="ApiVersions"} 1');
    const latency = 'kafka_network_requestmetrics_totaltimems';
    expect(metrics!.toString().match(/^# TYPE \w+totaltimems.*/gm)).toEqual([`# TYPE ${latency} histogram`]);
    expect(metrics).toContain(`${latency}_bucket{request="ApiVersions",le="+Inf"} 1\n`);
    expect(metrics).toContain(`${latency}_count{request="ApiVersions"} 1\n`);
    expect(metrics).toContain('kafka_server_socket_server_metrics_connection_count 1');
    expect(metrics).toContain('kafka_server_replicamanager_underreplicatedpartitions 0');
    expect(metrics).toContain('kafka_controller_kafkacontroller_activecontrollercount 1');
    expect(metrics).toMatch(/^trunkline_quorum_voter_lag_records{voter="\d+"} 0$/m);
    expect(metrics).toMatch(/^process_resident_memory_bytes \d+/m);
    client.close();

    port = await freePort();
    const second = start(['--data-dir', join(dir, 'other'), '--http', `127.0.0.1:${http}`]);
    expect(await second.exited).toBe(1);
    expect([second.stdout, second.stderr]).toEqual(['', expect.stringContaining('choose another address with --http')]);
  });
});
