// Starts the servers under test: Trunkline's broker, Apache Kafka, Redis and NATS. Each has a temporary directory that
// is removed when it stops.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { APACHE_KAFKA_REFERENCE_VERSION, apacheKafkaJars } from '../../../libs/test-support/dist/apache-kafka-jars.js';
import { startApacheKafka as startKafka } from '../../../libs/test-support/dist/apache-kafka.js';
import { nowMs } from './measure.mjs';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const READY_TIMEOUT_MS = 60_000;
/** The broker's default `flush`: it acknowledges a write once that is on disk. */
export const DEFAULT_FLUSH = 'group-commit';

/** Creates a data directory under the system's temporary directory. Set TMPDIR if that one is a tmpfs. */
export const tempDirectory = (name) => mkdtempSync(join(tmpdir(), `trunkline-bench-${name}-`));

export function freePort() {
  return new Promise((resolve, reject) => {
    const server = net.createServer().once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const { port } = server.address();
      server.close(() => resolve(port));
    });
  });
}

/** Waits until a port accepts connections, and returns the milliseconds since `sinceMs`. */
export async function waitForPort(port, sinceMs, hasExited, timeoutMs = READY_TIMEOUT_MS) {
  const untilMs = nowMs() + timeoutMs;
  while (nowMs() < untilMs) {
    if (hasExited()) throw new Error(`the server exited before it opened port ${port}`);
    const open = await new Promise((resolve) => {
      const socket = net.connect({ port, host: '127.0.0.1' });
      socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
      socket.once('connect', () => socket.destroy());
    });
    if (open) return nowMs() - sinceMs;
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
  throw new Error(`port ${port} was not open within ${timeoutMs} ms`);
}

/** Starts a program, and waits for its port. Stopping it removes `dir`. */
export async function serve(command, argv, port, dir, { readyTimeoutMs, ...options } = {}) {
  let child;
  let exited;
  const start = () => {
    const sinceMs = nowMs();
    child = spawn(command, argv, { cwd: ROOT, stdio: 'ignore', ...options });
    let code;
    exited = new Promise((resolve) => child.once('exit', (status) => resolve((code = status ?? 1))));
    child.once('error', () => (code = 1));
    return waitForPort(port, sinceMs, () => code !== undefined, readyTimeoutMs);
  };
  const remove = () => rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  // Clean up even if the benchmark exits on an error or a signal.
  const cleanUpOnExit = () => {
    child.kill('SIGKILL');
    remove();
  };
  process.once('exit', cleanUpOnExit);
  const readyMs = await start();
  return {
    port,
    get pid() {
      return child.pid;
    },
    readyMs,
    async crashAndRestart() {
      child.kill('SIGKILL');
      await exited;
      await start();
    },
    async stop() {
      child.kill('SIGTERM');
      const timer = setTimeout(() => child.kill('SIGKILL'), 10_000);
      await exited;
      clearTimeout(timer);
      process.off('exit', cleanUpOnExit);
      remove();
    },
    kill() {
      child.kill('SIGKILL');
      return this.stop();
    },
  };
}

export async function startBroker(
  flush,
  settings = {},
  program = 'apps/broker/bin/trunkline-broker.js',
  secondListener,
  env = {},
) {
  const port = await freePort();
  const dir = tempDirectory('broker');
  const all = { flush, 'http.listener': 'off', 'num.partitions': 1, ...settings };
  const set = Object.entries(all).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
  const listeners = [`PLAINTEXT://127.0.0.1:${port}`, secondListener].filter(Boolean).join();
  const argv = [program, 'start', '--listeners', listeners, '--data-dir', dir, ...set];
  return serve(process.execPath, argv, port, dir, { env: { ...env, ...process.env } });
}

/** A bundled broker lacks the script in apps/broker/bin, which sets this. */
export const BROKER_ENV = { UV_THREADPOOL_SIZE: '64' };

/** Returns why a server program cannot run, or undefined if it can. */
export const whyNoProgram = (name) =>
  spawnSync(name, ['--version'], { stdio: 'ignore' }).status === 0
    ? undefined
    : `${name} is not on the PATH (apt-get install ${name})`;

export const whyNoRedis = () => whyNoProgram('redis-server');
export const hasRedis = () => whyNoRedis() === undefined;

/** The settings with which Redis acknowledges a write once that is on disk. */
export const SYNC_ALWAYS = ['--appendonly', 'yes', '--appendfsync', 'always'];

export async function startRedis(more = [], env = {}) {
  const port = await freePort();
  const dir = tempDirectory('redis');
  const argv = ['--port', String(port), '--bind', '127.0.0.1', '--dir', dir, '--save', '', ...more];
  return serve('redis-server', argv, port, dir, { env: { ...process.env, ...env } });
}

export const whyNoNats = () => whyNoProgram('nats-server');

export async function startNats(more = [], fixedPort) {
  const port = fixedPort ?? (await freePort());
  return serve('nats-server', ['--addr', '127.0.0.1', '--port', String(port), ...more], port, tempDirectory('nats'));
}

export async function startJetStream() {
  const port = await freePort();
  const dir = tempDirectory('jetstream');
  const argv = ['--addr', '127.0.0.1', '--port', String(port), '--jetstream', '--store_dir', dir];
  return serve('nats-server', argv, port, dir);
}

/** Starts a cluster of three NATS servers. `port` lists their client ports. */
export async function startThreeNats() {
  const routes = [];
  const servers = [];
  while (servers.length < 3) {
    routes.push(`nats://127.0.0.1:${await freePort()}`);
    servers.push(await startNats(['--cluster_name', 'bench', '--cluster', routes.at(-1), '--routes', routes.join()]));
  }
  return { port: servers.map(({ port }) => port), stop: () => Promise.all(servers.map((server) => server.stop())) };
}

export const whyNoApacheKafka = () =>
  hasApacheKafka() ? undefined : 'Apache Kafka needs java and its jars (npm run kafka:jars)';

export const hasApacheKafka = () =>
  apacheKafkaJars() !== undefined && spawnSync('java', ['-version'], { stdio: 'ignore' }).status === 0;

/** Starts one Apache Kafka 4.3.1 node with default settings, so it does not flush before acknowledging. */
export async function startApacheKafka(settings = {}, secondListener) {
  // Below the ephemeral range: the controller takes the next port, which an outgoing connection could otherwise hold.
  const port = 29_000 + 2 * (process.pid % 400);
  const advertised = `PLAINTEXT://127.0.0.1:${port},${secondListener}`;
  const listeners = secondListener && {
    listeners: `${advertised},CONTROLLER://127.0.0.1:${port + 1}`,
    'advertised.listeners': advertised,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL',
  };
  const kafka = await startKafka({
    version: APACHE_KAFKA_REFERENCE_VERSION,
    port,
    heapMb: 768,
    javaArguments: ['-Dorg.slf4j.simpleLogger.defaultLogLevel=error'],
    // Restore the defaults that the test fixture overrides.
    properties: {
      'num.partitions': '1',
      'auto.create.topics.enable': 'true',
      'offsets.topic.num.partitions': '50',
      ...listeners,
      ...settings,
    },
  });
  const { pid, startMs: readyMs } = kafka;
  return { port: Number(kafka.bootstrap.split(':')[1]), pid, readyMs, stop: () => kafka.close() };
}
