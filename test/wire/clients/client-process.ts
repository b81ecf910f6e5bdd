import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { until, whyLeftOut } from '@trunkline/test-support';

const PROGRAMS = fileURLToPath(new URL('./programs/', import.meta.url));

/** A Kafka client from another language or library, run as a separate program. */
export interface ClientProgram {
  readonly name: string;
  readonly command: string;
  readonly program: readonly string[];
  /** The compression codecs that the client can write in this setup. */
  readonly codecs: readonly string[];
  /** Why this run skips the client. */
  readonly skipReason?: string | undefined;
}

const node = process.execPath;

export const CLIENTS: readonly ClientProgram[] = [
  { name: 'kafkajs', command: node, program: [`${PROGRAMS}kafkajs.mjs`], codecs: ['none', 'gzip'] },
  {
    name: '@platformatic/kafka',
    command: node,
    program: [`${PROGRAMS}platformatic.mjs`],
    codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
  },
  {
    name: 'confluent-kafka (librdkafka)',
    command: '/usr/bin/python3',
    program: [`${PROGRAMS}confluent.py`],
    codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
    skipReason: whyLeftOut('python3-confluent-kafka'),
  },
];

/** A record as a consumer printed it. */
export interface PrintedRecord {
  readonly partition: number;
  readonly offset: string;
  readonly value: string;
}

/** Runs a client until it exits and resolves with its stdout. Rejects with its output if it fails. */
export function run(command: string, args: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const { NODE_OPTIONS: _ours, ...env } = process.env;
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'], env });
    const killTimer = setTimeout(() => child.kill('SIGKILL'), 60_000);
    let output = '';
    let errors = '';
    child.stdout.on('data', (bytes) => (output += String(bytes)));
    child.stderr.on('data', (bytes) => (errors += String(bytes)));
    child.once('error', reject);
    child.once('close', (code, signal) => {
      clearTimeout(killTimer);
      if (code === 0) resolve(output);
      else reject(new Error(`${command} ${args.join(' ')} exited with ${code ?? signal}: ${errors}${output}`));
    });
    child.stdin.end(input);
  });
}

/** A consumer group member that runs in its own process. */
export class ConsumerProcess {
  readonly records: PrintedRecord[] = [];
  /** The partitions of the latest assignment, or undefined before the first one. */
  assigned: readonly number[] | undefined;
  readonly #child: ChildProcess;
  readonly #exited: Promise<number | null>;
  #errors = '';

  constructor({ command, program }: ClientProgram, broker: string, topic: string, group: string) {
    const { NODE_OPTIONS: _ours, ...env } = process.env;
    this.#child = spawn(command, [...program, 'consume', broker, topic, group], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env,
    });
    this.#exited = new Promise((resolve) => this.#child.once('close', resolve));
    this.#child.stderr!.on('data', (bytes) => (this.#errors += String(bytes)));
    createInterface({ input: this.#child.stdout! }).on('line', (line) => {
      const output = JSON.parse(line) as PrintedRecord | { readonly assigned: readonly number[] };
      if ('assigned' in output) this.assigned = output.assigned;
      else this.records.push(output);
    });
  }

  get values(): string[] {
    return this.records.map(({ value }) => value);
  }

  /** Waits until it has read `count` records. */
  async read(count: number): Promise<void> {
    await until(`${count} records`, () => this.records.length >= count, 60_000).catch((reason: Error) => {
      throw new Error(`${reason.message}: read ${this.records.length} records; stderr: ${this.#errors}`);
    });
  }

  /** Stops the consumer gracefully, so that it commits and leaves the group. */
  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    const killTimer = setTimeout(() => this.#child.kill('SIGKILL'), 15_000);
    await this.#exited;
    clearTimeout(killTimer);
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}
