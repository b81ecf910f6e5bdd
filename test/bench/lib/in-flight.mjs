// Messages per second from a sender to a receiver in another process, with a fixed number of sends in flight.
import { RUN_TIMEOUT_MS, bundledPrograms } from './job-systems.mjs';
import { Role, cpuUs, median, peakResidentMb, scaled } from './measure.mjs';
import { isAvailable } from './report.mjs';
import { BROKER_ENV, DEFAULT_FLUSH, SYNC_ALWAYS, startBroker, startRedis, whyNoRedis } from './servers.mjs';

const PROCESSES = ['sender', 'receiver', 'server'];
const DOCUMENTED_LOADS = '1,200';

/**
 * @typedef {object} System
 * @property {string} name
 * @property {() => Promise<{ port: number, pid: number, stop(): Promise<void> }>} startServer
 * @property {() => string | Promise<string>} program The role that is both the sender and the receiver.
 * @property {object} [args] More arguments of that role.
 * @property {string[]} [nodeFlags] Node's flags for that role.
 * @property {() => string | undefined} [whyMissing]
 *
 * @typedef {object} Load
 * @property {number} inFlight
 * @property {number} count The messages of a round.
 * @property {number} [maxMs] A round starts no send after this time.
 * @property {[ours: string, peer: string, goal?: object][]} comparisons The systems are given by their keys.
 *
 * @typedef {Record<'perSecond' | 'sender' | 'receiver' | 'server' | 'receiverPeakMb', number>} Round
 *   The fields that are named after a process hold its CPU time, in µs per message.
 */

/**
 * The working tree's sources, or a commit's, on each engine.
 *
 * @type {(pattern: 'jobs' | 'events', commit?: string) => Record<string, System>}
 */
export function trunklineSystems(pattern, commit) {
  const program = () => bundledPrograms(commit).role('in-flight/trunkline.mjs');
  const env = commit === undefined ? BROKER_ENV : {};
  const broker = (flush) => ({
    name: `broker, ${flush}`,
    startServer: async () => startBroker(flush, {}, await bundledPrograms(commit).broker(), undefined, env),
    program,
    args: { pattern, system: 'broker' },
  });
  const args = { pattern, system: 'redis' };
  const redis = { name: 'redis', startServer: startRedis, program, args, whyMissing: whyNoRedis };
  return { broker: broker(DEFAULT_FLUSH), 'broker-os': broker('os'), redis };
}

const bullMq = (name, redisArguments) => ({
  name,
  startServer: () => startRedis(redisArguments),
  program: () => 'in-flight/bullmq.mjs',
  whyMissing: whyNoRedis,
});

/** @type {Record<string, System>} */
export const BULLMQ_SYSTEMS = {
  bullmq: bullMq('BullMQ'),
  'bullmq-always': bullMq('BullMQ, appendfsync always', SYNC_ALWAYS),
};

/** @type {(option: string, list: string | undefined, known: string[]) => string[]} */
function selectFrom(option, list, known) {
  const chosen = list?.split(',') ?? known;
  const unknown = chosen.find((each) => !known.includes(each));
  if (unknown !== undefined) throw new Error(`${option} must be among ${known.join(', ')}, got ${unknown}`);
  return chosen;
}

/**
 * The loads that `--load` selects, each with the keys of its systems: those of `--systems`, or else those it compares.
 *
 * @type {(loads: Load[], systems: Record<string, System>, options: object) => (Load & { keys: string[] })[]}
 */
export function selectLoads(loads, systems, options) {
  const byName = new Map(loads.map((load) => [String(load.inFlight), load]));
  const available = selectFrom('--systems', options.systems, Object.keys(systems)).filter((key) =>
    isAvailable(key, systems[key].whyMissing?.()),
  );
  const selected = options.load ?? (options.documented ? DOCUMENTED_LOADS : undefined);
  return selectFrom('--load', selected, [...byName.keys()]).map((name) => {
    const load = byName.get(name);
    const keys = available.filter((key) => options.systems !== undefined || load.comparisons.flat().includes(key));
    return { ...load, count: scaled(load.count, options), keys };
  });
}

/**
 * Starts a server, a receiver and a sender. A round lasts from its first send to its last handler.
 *
 * @type {(system: System) => Promise<{ round(load: Load): Promise<Round>, stop(): Promise<void> }>}
 */
export async function startSystem({ startServer, program, args, nodeFlags }) {
  const server = await startServer();
  const startRole = async (side) => {
    const role = new Role(await program(), { ...args, port: server.port, side }, nodeFlags);
    await role.next();
    return role;
  };
  const receiver = await startRole('receiver');
  const sender = await startRole('sender');
  const cpuTimes = () => [sender, receiver, server].map(({ pid }) => cpuUs(pid));
  return {
    async round({ count, inFlight, maxMs }) {
      const before = cpuTimes();
      const { sent, firstSendMs } = await sender.request({ count, inFlight, maxMs }, RUN_TIMEOUT_MS);
      const { lastHandlerMs } = await receiver.request({ sent });
      const used = cpuTimes().map((us, index) => [PROCESSES[index], (us - before[index]) / sent]);
      const perSecond = (sent / (lastHandlerMs - firstSendMs)) * 1e3;
      return { perSecond, receiverPeakMb: peakResidentMb(receiver.pid), ...Object.fromEntries(used) };
    },
    async stop() {
      await Promise.all([sender.stop('SIGTERM'), receiver.stop('SIGTERM')]);
      await server.stop();
    },
  };
}

/**
 * Reports a load's comparisons, the rates that none of them shows, each process's CPU time, and the receiver's memory.
 *
 * @type {(report: object, subject: string, systems: Record<string, System>, load: Load, rounds: Map<string, Round[]>) => void}
 */
export function reportLoad(report, subject, systems, load, rounds) {
  const name = `${subject}, ${load.inFlight} in flight`;
  const medianOf = (key, field) => median(rounds.get(key).map((round) => round[field]));
  const rateOf = (key) => ({ name, mode: systems[key].name, unit: 'msg/s', ours: medianOf(key, 'perSecond') });
  const comparisons = load.comparisons.filter(([ours, peer]) => rounds.has(ours) && rounds.has(peer));
  for (const [ours, peer, goal] of comparisons)
    report.add({ ...rateOf(ours), yardstickName: systems[peer].name, yardstick: medianOf(peer, 'perSecond'), goal });
  for (const [key, all] of rounds) {
    if (!comparisons.flat().includes(key)) report.add(rateOf(key));
    for (const field of PROCESSES)
      report.add({ name: `${name}: ${field} CPU`, mode: systems[key].name, unit: 'µs', ours: medianOf(key, field) });
    const peakMb = medianOf(key, 'receiverPeakMb');
    report.add({ name: `${name}: receiver's peak memory`, mode: systems[key].name, unit: 'MB', ours: peakMb });
    console.log(`  msg/s of each run: ${all.map(({ perSecond }) => Math.round(perSecond)).join(', ')}`);
  }
}
