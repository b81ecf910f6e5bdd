import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { apacheKafkaJars, apacheKafkaVersion } from './apache-kafka-jars.js';

/** Three nodes that start together on a busy machine take over a minute. A node that exits fails immediately. */
const READY_TIMEOUT_MS = 180_000;
const STOP_TIMEOUT_MS = 20_000;
const POLL_INTERVAL_MS = 10;
const MAX_LOG_LENGTH = 64_000;
/** JVM flags for runs that are not benchmarks. The optimising compiler would use more CPU than the test itself. */
export const QUICK_JAVA: readonly string[] = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

export interface ApacheKafkaOptions {
  /** Port of the client listener on 127.0.0.1. The controller's is one higher. */
  readonly port: number;
  /** Default: {@link apacheKafkaVersion}. */
  readonly version?: string;
  /** Kafka properties. They override the fixture's defaults. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Further arguments of the storage tool's `format`: `--add-scram`, `--feature`. */
  readonly formatArguments?: readonly string[];
  /** The JVM heap in MiB. */
  readonly heapMb?: number;
  /** Further JVM arguments. Default: {@link QUICK_JAVA}. */
  readonly javaArguments?: readonly string[];
  /** The cluster ID, shared by all nodes of a cluster. Default: a new ID, for a single-node cluster. */
  readonly clusterId?: string;
  /** Only formats the directory. Call {@link ApacheKafka.start} to start the node. */
  readonly formatOnly?: boolean;
}

/** One Apache Kafka node with a temporary data directory. */
export interface ApacheKafka {
  /** `127.0.0.1:port`. */
  readonly bootstrap: string;
  readonly pid: number;
  /** Whether its process is running. */
  readonly runs: boolean;
  /** How long the last start took until the first connection, in ms. */
  readonly startMs: number;
  /** The tail of its log, for failure messages. */
  log(): string;
  /** Kills the process. The data is kept for {@link start}. */
  kill(): Promise<void>;
  /** Stops the process gracefully, so that it hands over its leaderships. Kills it after 20 s. */
  stop(): Promise<void>;
  /** Restarts it on the same data, optionally on another port. Resolves when it accepts connections. */
  start(port?: number): Promise<void>;
  /** Kills the process and removes its data. */
  close(): Promise<void>;
}

/** A UUID in Kafka's format. It never starts with a dash, so it is safe as a command-line argument. */
export function newClusterId(): string {
  return Buffer.from(randomUUID().replaceAll('-', ''), 'hex').toString('base64url').replace(/^-/, 'A');
}

/**
 * Starts one Apache Kafka node (KRaft). Needs Java 25.
 *
 * Automatic topic creation is off. Rejects with the missing prerequisite, or with the tail of the node's log.
 */
export async function startApacheKafka(options: ApacheKafkaOptions): Promise<ApacheKafka> {
  const version = options.version ?? apacheKafkaVersion();
  const jars = apacheKafkaJars(version);
  if (jars === undefined) throw new Error(`Apache Kafka ${version} is missing; run: npm run kafka:jars -- ${version}`);
  const node = new Node(jars, options);
  try {
    node.format();
    if (options.formatOnly !== true) await node.start();
  } catch (reason) {
    await node.close();
    throw reason;
  }
  return node;
}

class Node implements ApacheKafka {
  readonly #options: ApacheKafkaOptions;
  readonly #dir = mkdtempSync(join(tmpdir(), 'trunkline-apache-kafka-'));
  readonly #classpath: string;
  readonly #controllerPort: number;
  #port: number;
  #process: ChildProcess | undefined;
  #log = '';
  startMs = 0;
  /** Cleans up if the test process exits through an error or a signal, even during `kill`. */
  readonly #killOnExit = (): void => {
    this.#process?.kill('SIGKILL');
    this.#remove();
  };

  constructor(jars: string, options: ApacheKafkaOptions) {
    process.once('exit', this.#killOnExit);
    this.#classpath = join(jars, '*');
    this.#options = options;
    this.#port = options.port;
    this.#controllerPort = options.port + 1;
    this.#write();
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.#port}`;
  }

  #write(): void {
    const lines = Object.entries({ ...this.#properties(), ...this.#options.properties }).map(
      ([key, value]) => `${key}=${value}`,
    );
    writeFileSync(join(this.#dir, 'server.properties'), `${lines.join('\n')}\n`);
  }

  get pid(): number {
    return this.#process?.pid ?? -1;
  }

  get runs(): boolean {
    const child = this.#process;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  log(): string {
    return this.#log;
  }

  #properties(): Record<string, string> {
    const controller = `127.0.0.1:${this.#controllerPort}`;
    return {
      'process.roles': 'broker,controller',
      'node.id': '1',
      'controller.quorum.bootstrap.servers': controller,
      listeners: `PLAINTEXT://${this.bootstrap},CONTROLLER://${controller}`,
      'advertised.listeners': `PLAINTEXT://${this.bootstrap}`,
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
      'log.dirs': join(this.#dir, 'data'),
      'num.partitions': '4',
      'auto.create.topics.enable': 'false',
      'offsets.topic.replication.factor': '1',
      'offsets.topic.num.partitions': '8',
      'transaction.state.log.replication.factor': '1',
      'transaction.state.log.min.isr': '1',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
      'group.initial.rebalance.delay.ms': '0',
    };
  }

  format(): void {
    const { clusterId, formatArguments = [] } = this.#options;
    const properties = join(this.#dir, 'server.properties');
    const quorum = clusterId === undefined ? ['--standalone'] : [];
    const args = ['format', ...quorum, '-t', clusterId ?? newClusterId(), '-c', properties, ...formatArguments];
    const { status, stdout, stderr, error } = spawnSync(
      'java',
      [...QUICK_JAVA, '-cp', this.#classpath, 'kafka.tools.StorageTool', ...args],
      { encoding: 'utf8' },
    );
    if (error !== undefined) throw new Error('Apache Kafka needs Java 25 (`java` on the path)', { cause: error });
    if (status !== 0) throw new Error(`Apache Kafka's storage tool failed: ${stdout}${stderr}`);
  }

  async start(port: number = this.#port): Promise<void> {
    if (port !== this.#port) {
      this.#port = port;
      this.#write();
    }
    const { heapMb = 512, javaArguments = QUICK_JAVA } = this.#options;
    const java = [`-Xmx${heapMb}M`, ...javaArguments, '-cp', this.#classpath];
    const startedAtMs = performance.now();
    const child = spawn('java', [...java, 'kafka.Kafka', join(this.#dir, 'server.properties')], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#process = child;
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text: Buffer) => {
        this.#log = (this.#log + text.toString()).slice(-MAX_LOG_LENGTH);
      });
    }
    while (!(await accepts(this.#port))) {
      if (!this.runs || performance.now() - startedAtMs > READY_TIMEOUT_MS) {
        throw new Error(`Apache Kafka did not start on port ${this.#port}: ${this.#log.slice(-2_000)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    }
    this.startMs = performance.now() - startedAtMs;
  }

  async kill(): Promise<void> {
    await this.#end('SIGKILL');
  }

  async stop(): Promise<void> {
    const late = setTimeout(() => void this.kill(), STOP_TIMEOUT_MS);
    await this.#end('SIGTERM');
    clearTimeout(late);
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    if (child === undefined || !this.runs) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill(signal);
    await ended;
  }

  async close(): Promise<void> {
    await this.kill();
    process.off('exit', this.#killOnExit);
    this.#remove();
  }

  #remove(): void {
    // Retries, because a process that was just killed may still be writing.
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 5 });
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    const settle = (answer: boolean): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.once('connect', () => settle(true));
    socket.once('error', () => settle(false));
  });
}
