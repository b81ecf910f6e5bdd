import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { apacheKafkaJars, until, whyLeftOut } from '@trunkline/test-support';
import { Journal } from './journal.js';

const PROGRAMS = fileURLToPath(new URL('./programs/', import.meta.url));
const PARTITIONS = 3;
const FINISH_TIMEOUT_MS = 60_000;

/** A client that produces and consumes until it is stopped. */
export interface WorkingClient {
  readonly journal: Journal;
  /** Why the client exited unexpectedly; undefined while it runs. */
  readonly ended: string | undefined;
  /** Resolves when all pending sends have settled. The client keeps consuming. */
  stopWriting(): Promise<void>;
  close(): Promise<void>;
}

/** A third-party client, which runs on its own topic of three partitions. */
export interface ThirdPartyClient {
  readonly name: string;
  readonly skipReason?: string | undefined;
  /** Whether its producer is idempotent, and so must not write duplicates. */
  readonly idempotent: boolean;
  start(bootstrap: string, topic: string, group: string): WorkingClient;
}

/** One line of a client's output, in the format of Java's VerifiableProducer and VerifiableConsumer. */
interface Line {
  readonly name: string;
  readonly value?: string;
  readonly partition?: number;
  readonly offset?: string | number | null;
  readonly message?: string;
}

class ClientProcesses implements WorkingClient {
  readonly journal: Journal;
  readonly #processes: readonly ChildProcess[];
  #isClosing = false;
  #hasStopped = false;
  #stderr = '';
  ended: string | undefined;

  /** The first process produces. The second one consumes, or the first does both. */
  constructor(
    name: string,
    commands: readonly (readonly [string, readonly string[]])[],
    private readonly finish: () => void = () => {},
  ) {
    this.journal = new Journal(name, PARTITIONS);
    this.#processes = commands.map(([command, args]) => this.#spawn(command, args));
  }

  #spawn(command: string, args: readonly string[]): ChildProcess {
    const { NODE_OPTIONS: _ours, ...env } = process.env;
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'], env });
    const killOnExit = (): void => void child.kill('SIGKILL');
    process.once('exit', killOnExit);
    child.once('close', (code, signal) => {
      process.off('exit', killOnExit);
      if (!this.#isClosing && !this.#hasStopped)
        this.ended = `${command} exited with ${code ?? signal}: ${this.#stderr}`;
    });
    child.stderr!.on('data', (bytes) => {
      this.#stderr = (this.#stderr + String(bytes)).slice(-2_000);
      this.journal.errors.push(String(bytes).trim().slice(-500));
    });
    createInterface({ input: child.stdout! }).on('line', (line) => this.#onLine(JSON.parse(line) as Line));
    return child;
  }

  #onLine({ name, value = '', partition = -1, offset, message = '' }: Line): void {
    const record = { value, partition, offset: offset === null ? undefined : Number(offset) };
    if (name === 'producer_send_success') this.journal.acknowledge(record);
    else if (name === 'record_data') this.journal.read(record);
    else if (name === 'producer_send_error') this.journal.fail(value, message);
    else if (name === 'shutdown_complete') this.#hasStopped = true;
    else if (name === 'crash' || name === 'client_error') this.journal.errors.push(message);
  }

  async stopWriting(): Promise<void> {
    this.#processes[0]!.kill('SIGTERM');
    await until(`${this.journal.name} has settled all sends`, () => this.#hasStopped, FINISH_TIMEOUT_MS);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await Promise.all(this.#processes.map((child) => ended(child)));
    this.finish();
  }
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const closed = new Promise((resolve) => child.once('close', resolve));
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), 10_000);
  await closed;
  clearTimeout(timer);
}

const program = (
  name: string,
  file: string,
  command: string,
  idempotent: boolean,
  skipReason?: string,
): ThirdPartyClient => ({
  name,
  skipReason,
  idempotent,
  start: (...args) => new ClientProcesses(name, [[command, [join(PROGRAMS, file), ...args]]]),
});

/** Java's VerifiableProducer and VerifiableConsumer, as two processes. */
const javaTools: ThirdPartyClient = {
  name: "Apache Kafka's Java client",
  skipReason: whyLeftOut('Apache Kafka', '4'),
  idempotent: true,
  start: (bootstrap, topic, group) => {
    const dir = mkdtempSync(join(tmpdir(), 'trunkline-java-client-'));
    const config = join(dir, 'producer.properties');
    // The tool disables retries by default.
    writeFileSync(config, 'retries=2147483647\nenable.idempotence=true\n');
    const java = (tool: string, args: readonly string[]): [string, string[]] => {
      const flags = ['-Xmx256M', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${apacheKafkaJars()!}/*`];
      const where = ['--bootstrap-server', bootstrap, '--topic', topic];
      return ['java', [...flags, '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', tool, ...where, ...args]];
    };
    const [keys, rate] = [
      ['--repeating-keys', '30'],
      ['--throughput', '60'],
    ];
    const limits = ['--session-timeout', '10000', '--enable-autocommit', '--verbose'];
    return new ClientProcesses(
      javaTools.name,
      [
        java('org.apache.kafka.tools.VerifiableProducer', [...keys, ...rate, '--command-config', config]),
        java('org.apache.kafka.tools.VerifiableConsumer', ['--group-id', group, ...limits]),
      ],
      () => rmSync(dir, { recursive: true, force: true }),
    );
  },
};

export const THIRD_PARTY_CLIENTS: readonly ThirdPartyClient[] = [
  program('kafkajs', 'kafkajs.mjs', process.execPath, false),
  program('@platformatic/kafka', 'platformatic.mjs', process.execPath, true),
  program(
    'confluent-kafka (librdkafka)',
    'confluent.py',
    '/usr/bin/python3',
    true,
    whyLeftOut('python3-confluent-kafka'),
  ),
  javaTools,
];
