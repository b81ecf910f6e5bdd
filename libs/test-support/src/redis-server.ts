import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from './ports.js';
import { until } from './until.js';

const MAX_LOG_LENGTH = 64_000;

/** The variable `TRUNKLINE_REDIS_SERVER` runs the tests against another build of Redis. */
const REDIS_PROGRAM = process.env['TRUNKLINE_REDIS_SERVER'] ?? 'redis-server';

/** The version of the Redis that the tests start, such as `7.2.4`. Undefined if it is not installed. */
export function redisVersion(): string | undefined {
  return / v=(\S+)/.exec(String(spawnSync(REDIS_PROGRAM, ['--version']).stdout))?.[1];
}

/** A real redis-server on 127.0.0.1 with a temporary data directory. */
export interface RedisServer {
  readonly port: number;
  /** `redis://127.0.0.1:port`. */
  readonly url: string;
  readonly pid: number;
  /** Kills the process. The data is kept for {@link start}. */
  kill(): Promise<void>;
  /** Restarts it on the same data. Resolves when it responds. */
  start(): Promise<void>;
  /** Runs a command with redis-cli, and returns its output. */
  cli(...command: readonly string[]): string;
  /** Kills the process and removes its data. */
  close(): Promise<void>;
}

/** Starts redis-server on a free port, with `appendfsync always`. `settings` are further command-line arguments. */
export async function startRedis(...settings: readonly string[]): Promise<RedisServer> {
  const server = new Server(await freePort(), settings);
  await server.start();
  return server;
}

/** Like {@link startRedis}, but with Valkey. It supports WAITAOF even if the distribution's Redis is older than 7.2. */
export async function startValkey(...settings: readonly string[]): Promise<RedisServer> {
  const server = new Server(await freePort(), settings, 'valkey');
  await server.start();
  return server;
}

/** Starts one sentinel with the text of its configuration file. */
export async function startSentinelProcess(config: string): Promise<RedisServer> {
  const server = new Server(await freePort(), ['--sentinel'], 'redis', config);
  await server.start();
  return server;
}

/** Starts a Redis Cluster. Returns its three primaries, followed by their replicas. */
export async function startRedisCluster(
  replicasEach = 0,
  ...settings: readonly string[]
): Promise<readonly RedisServer[]> {
  const nodes: RedisServer[] = [];
  for (let count = 0; count < 3 * (1 + replicasEach); count++) {
    const busPort = String(await freePort());
    const cluster = ['--cluster-enabled', 'yes', '--cluster-port', busPort, '--cluster-node-timeout', '2000'];
    nodes.push(await startRedis(...cluster, ...settings));
  }
  const [first] = nodes;
  const addresses = nodes.map(({ port }) => `127.0.0.1:${port}`);
  const replicas = ['--cluster-replicas', String(replicasEach)];
  const made = first?.cli('--cluster', 'create', ...addresses, ...replicas, '--cluster-yes') ?? '';
  if (!made.includes('All 16384 slots covered')) throw new Error(`the Redis Cluster could not be created:\n${made}`);
  const isWhole = (): boolean => nodes.every((node) => node.cli('cluster', 'info').includes('cluster_state:ok'));
  await until('each node knows the whole cluster', isWhole);
  return nodes;
}

class Server implements RedisServer {
  readonly #dir = mkdtempSync(join(tmpdir(), 'trunkline-redis-'));
  readonly #configFiles: string[] = [];
  #process: ChildProcess | undefined;
  #log = '';
  /** Cleans up if the test process exits through an error or a signal, even during `kill`. */
  readonly #killOnExit = (): void => {
    this.#process?.kill('SIGKILL');
    rmSync(this.#dir, { recursive: true, force: true });
  };

  constructor(
    readonly port: number,
    private readonly settings: readonly string[],
    private readonly program: 'redis' | 'valkey' = 'redis',
    config?: string,
  ) {
    process.once('exit', this.#killOnExit);
    if (config === undefined) return;
    const file = join(this.#dir, 'redis.conf');
    writeFileSync(file, config);
    this.#configFiles.push(file);
  }

  get url(): string {
    return `redis://127.0.0.1:${this.port}`;
  }

  get pid(): number {
    return this.#process?.pid ?? -1;
  }

  async start(): Promise<void> {
    const own = ['--port', String(this.port), '--bind', '127.0.0.1', '--dir', this.#dir, '--save', ''];
    const durable = ['--appendonly', 'yes', '--appendfsync', 'always'];
    const name = this.program === 'redis' ? REDIS_PROGRAM : 'valkey-server';
    const args = [...this.#configFiles, ...own, ...durable, ...this.settings];
    const child = spawn(name, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    this.#process = child;
    const note = (text: Buffer): void => void (this.#log = (this.#log + text.toString()).slice(-MAX_LOG_LENGTH));
    child.stdout.on('data', note);
    child.stderr.on('data', note);
    let failure: Error | undefined;
    child.once('error', (error) => (failure = error));
    child.once('exit', (code) => (failure ??= new Error(`it exited with ${code}`)));
    const isUp = (): boolean => failure !== undefined || this.cli('ping').includes('PONG');
    await until(`${name} responds on port ${this.port}`, isUp);
    if (failure !== undefined) throw new Error(`${name} did not start: ${failure.message}\n${this.#log}`);
  }

  cli(...command: readonly string[]): string {
    const options = ['-p', String(this.port), ...command];
    const { stdout, stderr } = spawnSync(`${this.program}-cli`, options, { encoding: 'utf8' });
    return `${stdout}${stderr}`;
  }

  async kill(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await ended;
  }

  async close(): Promise<void> {
    await this.kill();
    process.off('exit', this.#killOnExit);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
