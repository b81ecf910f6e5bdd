// Three-node clusters of Trunkline and of Apache Kafka, with default settings, whose nodes can be killed and restarted.
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { newClusterId, startApacheKafka } from '../../../libs/testing/dist/apache-kafka.js';
import { tempDirectory, hasApacheKafka } from './servers.mjs';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const BROKER = 'apps/broker/bin/trunkline-broker.js';
const IDS = [1, 2, 3];
const READY_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 20_000;
const MAX_LOG_LINES = 2_000;

/** Below the ephemeral port range, so that a restarted node finds its port free. */
const FIRST_PORT = Number(process.env.TRUNKLINE_BENCH_PORT ?? 24_300);
const PORT_RANGE = 2_000;

function isFree(port) {
  return new Promise((resolve) => {
    const server = net.createServer().once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

async function freePorts(count) {
  const ports = [];
  for (let port = FIRST_PORT; port < FIRST_PORT + PORT_RANGE && ports.length < count; port++)
    if (await isFree(port)) ports.push(port);
  if (ports.length < count)
    throw new Error(
      `could not find ${count} free ports starting at ${FIRST_PORT}; set TRUNKLINE_BENCH_PORT to another range`,
    );
  return ports;
}

/** A subclass implements `launch(id)`, `terminate(id, signal)`, `pid(id)`, `lines(id)` and `close()`. */
class ThreeNodes {
  ids = IDS;
  /** The nodes that are running and not paused. */
  running = new Set();

  constructor(ports) {
    this.ports = new Map(IDS.map((id, index) => [id, ports[index]]));
  }

  port(id) {
    return this.ports.get(id);
  }

  /** Starts the given nodes, by default all, and resolves when each accepts connections. */
  async start(ids = IDS) {
    await Promise.all(
      ids.map(async (id) => {
        await this.launch(id);
        this.running.add(id);
      }),
    );
  }

  /** Sends SIGKILL before it returns. */
  kill(id) {
    this.running.delete(id);
    return this.terminate(id, 'SIGKILL');
  }

  /** Sends SIGTERM and resolves when the process has exited. */
  stop(id) {
    this.running.delete(id);
    return this.terminate(id, 'SIGTERM');
  }

  pause(id) {
    this.running.delete(id);
    process.kill(this.pid(id), 'SIGSTOP');
  }

  resume(id) {
    process.kill(this.pid(id), 'SIGCONT');
    this.running.add(id);
  }
}

/** Trunkline nodes, each a combined broker and controller. */
class TrunklineNodes extends ThreeNodes {
  name = 'Trunkline';
  #dir = tempDirectory('cluster');
  #nodes = new Map();
  #settings;
  #program;
  #cleanUpOnExit = () => {
    for (const { child } of this.#nodes.values()) child.kill('SIGKILL');
    this.#remove();
  };

  constructor(ports, settings, program) {
    super(ports);
    this.#settings = settings;
    this.#program = program;
    process.once('exit', this.#cleanUpOnExit);
  }

  async format() {
    const clusterId = randomUUID();
    const formatted = IDS.map((id) => {
      const args = ['--data-dir', this.#dirOf(id), '--cluster-id', clusterId, '--node-id', `${id}`];
      return promisify(execFile)(process.execPath, [this.#program, 'format', ...args], { cwd: ROOT });
    });
    await Promise.all(formatted);
  }

  #dirOf(id) {
    return join(this.#dir, `${id}`);
  }

  async launch(id) {
    const voters = IDS.map((voter) => `${voter}@127.0.0.1:${this.port(voter)}`).join(',');
    const all = {
      'node.id': id,
      'controller.quorum.voters': voters,
      'default.replication.factor': 3,
      'min.insync.replicas': 2,
      'offsets.topic.replication.factor': 3,
      'http.listener': 'off',
      ...this.#settings,
    };
    const set = Object.entries(all).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
    const nodeOptions = ['--listeners', `PLAINTEXT://127.0.0.1:${this.port(id)}`, '--data-dir', this.#dirOf(id)];
    const child = spawn(process.execPath, [this.#program, 'start', ...nodeOptions, ...set], {
      cwd: ROOT,
      // The node exits when the IPC channel closes, even if the benchmark was killed.
      env: { ...process.env, TRUNKLINE_ENDS_WITH_PARENT: 'true' },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    const lines = this.#nodes.get(id)?.lines ?? [];
    const exited = new Promise((resolve) => child.once('close', resolve));
    this.#nodes.set(id, { child, lines, exited });
    await new Promise((resolve, reject) => {
      const fail = (problem) => reject(new Error(`node ${id} ${problem}:\n${lines.slice(-20).join('\n')}`));
      const timer = setTimeout(() => fail(`was not ready within ${READY_TIMEOUT_MS} ms`), READY_TIMEOUT_MS);
      child.once('close', (code) => (clearTimeout(timer), fail(`exited with code ${code} before it was ready`)));
      createInterface({ input: child.stderr }).on('line', (line) => {
        lines.push(line);
        if (lines.length > MAX_LOG_LINES) lines.shift();
      });
      createInterface({ input: child.stdout }).on('line', (line) => {
        if (line.startsWith('ready')) resolve(clearTimeout(timer));
      });
    });
  }

  pid(id) {
    return this.#nodes.get(id).child.pid;
  }

  async terminate(id, signal) {
    const { child, exited } = this.#nodes.get(id);
    child.kill(signal);
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await exited;
    clearTimeout(timer);
  }

  /** A node's most recent log lines, each starting with a timestamp. */
  lines(id) {
    return this.#nodes.get(id)?.lines ?? [];
  }

  async close() {
    await Promise.all([...this.#nodes.keys()].map((id) => this.kill(id)));
    process.off('exit', this.#cleanUpOnExit);
    this.#remove();
  }

  #remove() {
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Apache Kafka nodes, each a combined broker and controller. */
class ApacheKafkaNodes extends ThreeNodes {
  name = 'Apache Kafka';
  #nodes = new Map();

  async format(controllerPorts) {
    const clusterId = newClusterId();
    const voters = IDS.map((id, index) => `${id}@127.0.0.1:${controllerPorts[index]}`).join(',');
    for (const [index, id] of IDS.entries()) {
      const listener = `PLAINTEXT://127.0.0.1:${this.port(id)}`;
      const properties = {
        'node.id': `${id}`,
        'controller.quorum.voters': voters,
        listeners: `${listener},CONTROLLER://127.0.0.1:${controllerPorts[index]}`,
        'default.replication.factor': '3',
        'min.insync.replicas': '2',
        // Restore the defaults that the test fixture overrides.
        'num.partitions': '1',
        'offsets.topic.num.partitions': '50',
        'offsets.topic.replication.factor': '3',
        'transaction.state.log.replication.factor': '3',
        'transaction.state.log.min.isr': '2',
        'share.coordinator.state.topic.replication.factor': '3',
        'share.coordinator.state.topic.min.isr': '2',
      };
      const javaArguments = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=error'];
      const nodeOptions = { port: this.port(id), clusterId, heapMb: 768, javaArguments, properties };
      this.#nodes.set(id, await startApacheKafka({ ...nodeOptions, formatOnly: true }));
    }
  }

  launch(id) {
    return this.#nodes.get(id).start();
  }

  pid(id) {
    return this.#nodes.get(id).pid;
  }

  terminate(id, signal) {
    const node = this.#nodes.get(id);
    return signal === 'SIGKILL' ? node.kill() : node.stop();
  }

  lines(id) {
    return this.#nodes.get(id)?.log().split('\n') ?? [];
  }

  async close() {
    await Promise.all([...this.#nodes.values()].map((node) => node.close()));
  }
}

/** Formats the nodes' empty data directories without starting the nodes. */
async function formatted(nodes, controllerPorts) {
  try {
    await nodes.format(controllerPorts);
  } catch (reason) {
    await nodes.close();
    throw reason;
  }
  return nodes;
}

export const trunklineNodes = async (settings = {}, program = BROKER, ports) =>
  formatted(new TrunklineNodes(ports ?? (await freePorts(3)), settings, program));

async function apacheKafka() {
  const ports = await freePorts(6);
  return formatted(new ApacheKafkaNodes(ports.slice(0, 3)), ports.slice(3));
}

/** Factories for the clusters to measure: Trunkline unless `peerOnly` is set, and Apache Kafka if it is installed. */
export function clusterFactories({ peerOnly = false }) {
  const kinds = peerOnly ? {} : { ours: trunklineNodes };
  return hasApacheKafka() ? { ...kinds, kafka: apacheKafka } : kinds;
}

/** Creates a cluster, passes it to `measure` and always closes it. An error includes the nodes' last log lines. */
export async function withNodes(create, measure, settings) {
  const nodes = await create(settings);
  try {
    return await measure(nodes);
  } catch (reason) {
    const logs = nodes.ids.map((id) => `--- node ${id}\n${nodes.lines(id).slice(-15).join('\n')}`);
    throw new Error(`${nodes.name}: ${reason.message}\n${logs.join('\n')}`, { cause: reason });
  } finally {
    await nodes.close();
  }
}
