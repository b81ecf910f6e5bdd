import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { freePort } from '@trunkline/test-support';
import { NodeProcesses } from '../../e2e/node-processes.ts';
import { SourceTree } from '../release.mjs';
import { waitFor } from '../wait.mjs';

const SERVICE = fileURLToPath(new URL('service.mjs', import.meta.url));
const NODES = [1, 2, 3];
const LOG_TAIL_LENGTH = 6_000;
/** The kinds of records that report a handler call that did not complete its message. */
const UNFINISHED_KINDS = new Set(['failure', 'hanging', 'aborted']);

/** Bundles a service and the broker in both versions, `old` (the last release) and `new` (the working tree). */
export async function buildVersions(service = SERVICE) {
  const trees = { old: SourceTree.released(), new: SourceTree.current() };
  const versions = { close: () => Object.values(trees).forEach((tree) => tree.close()) };
  for (const [name, tree] of Object.entries(trees)) {
    versions[name] = { service: await tree.bundle(service), broker: await tree.bundleBroker() };
  }
  return versions;
}

/** The processes of one test, and the handler calls that they reported. */
export class Deployment {
  records = [];
  #nodes = new NodeProcesses();
  #processes = [];
  #log = '';
  #versions;

  constructor(versions) {
    this.#versions = versions;
  }

  /** Starts the service and returns `run(command, ...args)`, `stop()` and `kill()`. */
  async startService(version, role, connection) {
    const service = this.launchService(version, role, connection);
    await service.run('start');
    return service;
  }

  /** Like `startService`, but the bus waits for `run('start')`. */
  launchService(version, role, connection) {
    const name = `${version} ${role}`;
    const args = [this.#versions[version].service, JSON.stringify({ version, role, ...connection })];
    const { child, exited } = this.#spawn(name, args);
    const pending = new Map();
    child.on('message', ({ record, id, ...response }) => {
      if (record === undefined) pending.get(id)(response);
      else this.records.push(record);
    });
    const run = async (command, ...args) => {
      const id = pending.size;
      const response = new Promise((resolve) => pending.set(id, resolve));
      child.send({ id, command, args });
      const { result, error } = await Promise.race([response, exited.then((code) => ({ error: `exit code ${code}` }))]);
      if (error !== undefined) throw new Error(`${name}: ${error}\n${this.#log}`);
      return result;
    };
    const stop = async () => {
      await run('drain');
      child.disconnect();
      await exited;
    };
    const kill = () => {
      child.kill('SIGKILL');
      return exited;
    };
    return { version, pid: child.pid, run, stop, kill, signal: (name) => child.kill(name) };
  }

  formatNode(version, nodeId) {
    this.#nodes.formatBroker(nodeId, 'upgrade', this.#versions[version].broker);
  }

  /** Starts a broker on the directory of `nodeId`. Its `stop()` sends SIGTERM by default, and returns the exit code. */
  async startBroker(version, nodeId, port, settings = {}) {
    const all = { 'offsets.topic.num.partitions': 4, 'group.initial.rebalance.delay.ms': 0, ...settings };
    const { child, ended: exited } = await this.#nodes.startBroker(nodeId, port, all, this.#versions[version].broker);
    this.#collectLog(`${version} broker ${nodeId}`, child);
    const stop = (signal = 'SIGTERM') => {
      child.kill(signal);
      return exited;
    };
    return { stop };
  }

  /** Starts three nodes of the release. Returns their `brokers`, `stop(id)` and `start(version, id)`. */
  async startCluster() {
    const ports = await Promise.all(NODES.map(() => freePort()));
    const brokers = ports.map((port) => `127.0.0.1:${port}`);
    const nodes = new Map();
    const start = async (version, id) => {
      const node = await this.startBroker(version, id, ports[id - 1], {
        'node.id': id,
        'process.roles': 'broker,controller',
        'controller.quorum.voters': NODES.map((voter) => `${voter}@${brokers[voter - 1]}`).join(','),
        'default.replication.factor': 3,
        'offsets.topic.replication.factor': 3,
        'min.insync.replicas': 2,
      });
      nodes.set(id, node);
    };
    for (const id of NODES) this.formatNode('old', id);
    await Promise.all(NODES.map((id) => start('old', id)));
    return { brokers, start, stop: (id) => nodes.get(id).stop() };
  }

  /** Like `waitFor`, but a timeout includes the end of the processes' logs. */
  waitFor(what, condition) {
    return waitFor(() => `${typeof what === 'function' ? what() : what}\n${this.#log}`, condition);
  }

  /** Waits until a handler has completed each of these messages, and returns the first record of each. */
  async handled(ids) {
    const find = (id) => this.records.find((record) => record.id === id && !UNFINISHED_KINDS.has(record.kind));
    let missing = ids;
    await this.waitFor(
      () => `${missing.length} messages, such as ${missing.slice(0, 5).join(', ')}`,
      () => (missing = missing.filter((id) => find(id) === undefined)).length === 0,
    );
    return ids.map(find);
  }

  async close() {
    for (const { child } of this.#processes) child.kill('SIGKILL');
    await Promise.all(this.#processes.map(({ exited }) => exited));
    await this.#nodes.close();
  }

  #collectLog(name, child) {
    child.stderr.on('data', (text) => (this.#log = `${this.#log}${name}: ${text}`.slice(-LOG_TAIL_LENGTH)));
  }

  #spawn(name, args) {
    const child = spawn(process.execPath, args, { cwd: this.#nodes.dir, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] });
    this.#collectLog(name, child);
    const started = { child, exited: new Promise((resolve) => child.once('exit', resolve)) };
    this.#processes.push(started);
    return started;
  }
}
