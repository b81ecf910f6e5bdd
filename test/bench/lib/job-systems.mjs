// The systems that the job suites measure: the working tree, earlier commits and BullMQ, each with its server.
import { fileURLToPath } from 'node:url';
import { SourceTree, whyUnavailable } from '../../upgrade/release.mjs';
import { Role } from './measure.mjs';
import { isAvailable } from './report.mjs';
import { startBroker, startRedis, whyNoRedis } from './servers.mjs';
import { trunklineNodes, withNodes } from './three-nodes.mjs';

export const BULLMQ = 'BullMQ';

/** Filling or working a large queue on a busy machine takes longer than a role usually may. */
export const RUN_TIMEOUT_MS = 600_000;

/** The programs of the build. */
const BUILT = { role: async (file) => file, broker: async () => 'apps/broker/bin/trunkline-broker.js' };
const bundled = new Map();

/** The programs of a commit, or of the working tree's sources. Each is bundled once. */
export function bundledPrograms(commit) {
  if (!bundled.has(commit)) {
    const tree = commit === undefined ? SourceTree.current() : SourceTree.released(commit);
    process.once('exit', () => tree.close());
    const roles = {};
    let broker;
    bundled.set(commit, {
      role: (file) => (roles[file] ??= tree.bundle(fileURLToPath(new URL(`../roles/${file}`, import.meta.url)))),
      broker: () => (broker ??= tree.bundleBroker()),
    });
  }
  return bundled.get(commit);
}

/** A running server, and the roles that use it. */
class Site {
  #roles = [];
  #programs;
  #address;

  constructor(programs, address) {
    this.#programs = programs;
    this.#address = address;
  }

  /** Starts a role, and resolves with it and its first message. It runs until it is stopped or the site closes. */
  async start(file, args = {}) {
    const role = new Role(await this.#programs.role(file), { ...this.#address, ...args });
    this.#roles.push(role);
    return { role, message: await role.next(RUN_TIMEOUT_MS) };
  }

  /** Runs a role until its first message, and returns that message. */
  async run(file, args) {
    const { role, message } = await this.start(file, args);
    await role.stop();
    return message;
  }

  async use(measure) {
    try {
      return await measure(this);
    } finally {
      await Promise.all(this.#roles.map((role) => role.stop()));
    }
  }
}

class JobSystem {
  #programs;
  #broker;

  /**
   * `engine` is `broker`, `redis` or `bullmq`. `peer` is the name of a peer, and undefined for the working tree.
   * `broker` is `{ flush, isCluster }`, for the engine `broker`.
   */
  constructor({ engine, peer, jobStore, broker, programs = BUILT }) {
    this.engine = engine;
    this.peer = peer;
    this.jobStore = jobStore;
    this.#broker = broker;
    const details = [
      broker?.isCluster && 'three nodes',
      broker?.flush,
      jobStore !== undefined && `job store ${jobStore ? 'on' : 'off'}`,
    ];
    this.mode = [engine, ...details.filter(Boolean)].join(', ');
    this.#programs = programs;
  }

  /** Calls `measure(site, server)` with a new server, or with a new cluster if the system has one. */
  async withServer(measure) {
    if (this.#broker?.isCluster) return this.#withCluster(measure);
    const isBroker = this.engine === 'broker';
    const server = isBroker
      ? await startBroker(this.#broker.flush, { 'num.partitions': 4 }, await this.#programs.broker())
      : await startRedis();
    try {
      return await this.#siteAt(server.port).use((site) => measure(site, server));
    } finally {
      await server.stop();
    }
  }

  /** Calls `measure(site, nodes)` with a new cluster of three brokers. */
  async #withCluster(measure) {
    const program = await this.#programs.broker();
    return withNodes(
      () => trunklineNodes({ flush: this.#broker.flush }, program),
      async (nodes) => {
        await nodes.start();
        return this.#siteAt([...nodes.ports.values()]).use((site) => measure(site, nodes));
      },
    );
  }

  #siteAt(port) {
    return new Site(this.#programs, { system: this.engine, port, jobStore: this.jobStore });
  }
}

/**
 * The working tree on each of `engines` with each of `jobStores` and `brokers`, followed by those of `peers` that can run.
 * A peer is BullMQ or a commit. A commit is always bundled, and with `isBundled` so is the working tree.
 */
export function jobSystems({ engines, jobStores, brokers, peers, isBundled }) {
  const usable = engines.filter((engine) => engine !== 'redis' || isAvailable('Redis', whyNoRedis()));
  const programs = isBundled ? bundledPrograms() : BUILT;
  const servers = usable.flatMap((engine) =>
    engine === 'broker' ? brokers.map((broker) => ({ engine, broker })) : { engine },
  );
  const systems = servers.flatMap((server) => jobStores.map((jobStore) => ({ ...server, jobStore, programs })));
  if (systems.length === 0) return [];
  for (const peer of new Set(peers)) {
    if (peer !== BULLMQ && isAvailable(peer, whyUnavailable(peer)))
      systems.push(...servers.map((server) => ({ ...server, peer, programs: bundledPrograms(peer) })));
  }
  if (peers.includes(BULLMQ) && isAvailable(BULLMQ, whyNoRedis())) systems.push({ engine: 'bullmq', peer: BULLMQ });
  return systems.map((system) => new JobSystem(system));
}
