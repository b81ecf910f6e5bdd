import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { freePort, until } from '@trunkline/test-support';
import { type Containers, type Environment, imageEnvironment, instruction } from './manifests.js';

const BIN = resolve('apps/broker/bin/trunkline-broker.js');
const CLI_BIN = resolve('apps/cli/bin/trunkline.js');

/** Runs a command that ends by itself. */
export function run(args: readonly string[], env: Environment = {}, script = BIN) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], { env, encoding: 'utf8' });
  return { status, output: stdout + stderr };
}

/** A container's command and environment as a local process. Its directories are under `root`. */
export class LocalNode {
  output = '';
  readonly #hooks: ChildProcess[] = [];
  #child: ChildProcess | undefined;
  #exited: Promise<number | null> = Promise.resolve(null);

  constructor(
    readonly root: string,
    readonly environment: Environment,
    /** The address of the last listener that is not the controller's. */
    readonly bootstrap: string,
  ) {}

  get volume(): string {
    return join(this.root, instruction('VOLUME'));
  }

  get dataDir(): string {
    return this.environment['KAFKA_LOG_DIRS'] ?? this.volume;
  }

  /** Starts the process, and resolves with its exit code. */
  launch(overrides: Environment = {}, args: string[] = JSON.parse(instruction('CMD'))): Promise<number | null> {
    const cwd = join(this.root, instruction('WORKDIR'));
    mkdirSync(cwd, { recursive: true });
    const env = { HOME: this.root, TMPDIR: this.root, ...this.environment, ...overrides };
    const child = (this.#child = spawn(process.execPath, [BIN, ...args], { cwd, env }));
    this.output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (this.output += bytes));
    return (this.#exited = new Promise((exited) => child.once('close', exited)));
  }

  async start(overrides: Environment = {}, args?: string[]): Promise<void> {
    void this.launch(overrides, args);
    const isReady = () => /^ready /m.test(this.output);
    await until('the node is ready', () => isReady() || this.#child!.exitCode !== null, 60_000);
    if (!isReady()) throw new Error(`the node exited:\n${this.output}`);
  }

  /** Runs a hook's command in this node's environment, with the image's `trunkline` command. */
  exec([program, ...args]: readonly string[]): {
    readonly output: () => string;
    readonly exited: Promise<number | null>;
  } {
    const bin = join(this.root, 'bin');
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(bin, 'trunkline'), `#!/bin/sh\nexec "${process.execPath}" "${CLI_BIN}" "$@"\n`, { mode: 0o755 });
    const env = { ...this.environment, PATH: `${bin}:${process.env['PATH']}` };
    const local = args.map((arg) => arg.replace('127.0.0.1:9092', this.bootstrap));
    const child = spawn(program!, local, { env });
    this.#hooks.push(child);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (output += bytes));
    return { output: () => output, exited: new Promise((exited) => child.once('close', exited)) };
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    for (const hook of this.#hooks.splice(0)) hook.kill('SIGKILL');
    this.#child?.kill(signal);
    return this.#exited;
  }

  async get(path: string): Promise<Response> {
    return fetch(`http://${this.environment['TRUNKLINE_HTTP_LISTENER']}${path}`);
  }
}

/**
 * Prepares containers to run on this machine. Only their addresses and data paths change: each listener gets a free
 * loopback port. A reference to a host or port that no container has is an error.
 */
export async function localNodes(dir: string, containers: Containers, base = imageEnvironment()): Promise<LocalNode[]> {
  const ports = new Map<string, number>();
  for (const [index, { hosts, environment }] of containers.entries()) {
    for (const [, name, port] of environment['KAFKA_LISTENERS']!.matchAll(/(\w+):\/\/[^:]*:(\d+)/g)) {
      const local = await freePort();
      for (const key of [`${index}/${name}`, ...hosts.map((host) => `${host}:${port}`)]) ports.set(key, local);
    }
  }
  const local = (key: string): string => {
    if (!ports.has(key)) throw new Error(`no container listens on ${key}`);
    return `127.0.0.1:${ports.get(key)}`;
  };
  const nodes: LocalNode[] = [];
  for (const [index, container] of containers.entries()) {
    const root = join(dir, String(index));
    const environment: Environment = { ...base, ...container.environment };
    const rewrite = (variable: string, pattern: RegExp, replace: (...match: string[]) => string): void => {
      if (variable in environment) environment[variable] = environment[variable]!.replace(pattern, replace);
    };
    rewrite('KAFKA_LISTENERS', /(\w+):\/\/[^,]+/g, (_, name) => `${name}://${local(`${index}/${name}`)}`);
    rewrite('KAFKA_ADVERTISED_LISTENERS', /(\w+):\/\/([^,]+)/g, (_, name, address) => {
      return `${name}://${local(/^(localhost|127\.0\.0\.1):/.test(address) ? `${index}/${name}` : address)}`;
    });
    rewrite('KAFKA_CONTROLLER_QUORUM_VOTERS', /@([^,]+)/g, (_, address) => `@${local(address)}`);
    rewrite('KAFKA_LOG_DIRS', /^/, () => root);
    environment['TRUNKLINE_HTTP_LISTENER'] = `127.0.0.1:${await freePort()}`;
    const listener = environment['KAFKA_LISTENERS']!.split(',').findLast((one) => !one.startsWith('CONTROLLER'));
    nodes.push(new LocalNode(root, environment, listener?.replace(/.*\/\//, '') ?? ''));
  }
  return nodes;
}
