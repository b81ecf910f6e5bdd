import { EventEmitter } from 'node:events';
import { Readable, Writable } from 'node:stream';
import type { Host } from './core/host.js';
import { run } from './main.js';

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stdoutBytes: Buffer;
  readonly stderr: string;
}

export interface RunOptions {
  readonly stdin?: string | Uint8Array | Readable;
  readonly env?: Readonly<Record<string, string>>;
  /** Makes stdout a terminal. */
  readonly isTTY?: boolean;
  /** stdout fails with EPIPE after this many writes. */
  readonly closeAfterWrites?: number;
}

export interface RunningCommand {
  readonly result: Promise<CommandResult>;
  stdout(): string;
  stderr(): string;
  /** Sends SIGINT. */
  interrupt(): Promise<CommandResult>;
}

/** For tests: starts a command in this process, with its own streams, environment and signals. */
export function startCommand(args: readonly string[], options: RunOptions = {}): RunningCommand {
  const { stdin = '', env = {}, isTTY = false, closeAfterWrites = Infinity } = options;
  const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []];
  const text = (chunks: readonly Buffer[]): string => Buffer.concat(chunks).toString();
  const signals = new EventEmitter();
  const exited = new Promise<number>((exit, reject) => {
    const host: Host = {
      stdin: stdin instanceof Readable ? stdin : Readable.from([Buffer.from(stdin)]),
      stdout: Object.assign(collect(stdout, closeAfterWrites), { isTTY }),
      stderr: collect(stderr, Infinity),
      env: { NO_COLOR: '1', ...env },
      on: (signal, listener) => signals.on(signal, listener),
      exit,
    };
    run(args, host).then(exit, reject);
  });
  const result = exited.then((code) => ({
    code,
    stdout: text(stdout),
    stdoutBytes: Buffer.concat(stdout),
    stderr: text(stderr),
  }));
  return {
    result,
    stdout: () => text(stdout),
    stderr: () => text(stderr),
    interrupt: () => {
      signals.emit('SIGINT');
      return result;
    },
  };
}

/** For tests: runs commands against one broker. */
export class TestCli {
  constructor(private readonly brokers: () => string) {}

  start(args: readonly string[], options: RunOptions = {}): RunningCommand {
    return startCommand(['--brokers', this.brokers(), ...args], options);
  }

  run(args: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return this.start(args, options).result;
  }

  /** The standard output of a command that must succeed. */
  async output(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(args);
    if (code !== 0) throw new Error(`trunkline ${args.join(' ')} exited with ${code}: ${stderr}`);
    return stdout;
  }

  /** The parsed lines of `--output json`. */
  async json(...args: string[]): Promise<unknown[]> {
    const lines = (await this.output(...args, '--output', 'json')).split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as unknown);
  }
}

function collect(chunks: Buffer[], maxWrites: number): Writable {
  return new Writable({
    write(chunk: Buffer, _encoding, done) {
      if (chunks.length >= maxWrites) return done(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }));
      chunks.push(chunk);
      done();
    },
  });
}
