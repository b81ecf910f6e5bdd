// The child process of the fuzzer. It runs one round for each message of its parent.
import { inspect } from 'node:util';
import { Round } from './round.js';
import { fuzzBatches } from './targets/batches.js';
import { fuzzCalls } from './targets/calls.js';
import { fuzzJobs } from './targets/jobs.js';
import { fuzzLogin } from './targets/login.js';
import { fuzzGroupMetadata, fuzzMessages } from './targets/messages.js';
import { fuzzPush } from './targets/push.js';
import { fuzzRequests } from './targets/requests.js';
import { fuzzTraffic } from './targets/traffic.js';

/** The parent limits the heap. This limit covers buffers too. */
const RESIDENT_BYTES_MAX = 768 * 2 ** 20;

const TARGETS: Readonly<Record<string, (round: Round) => void | Promise<void>>> = {
  messages: fuzzMessages,
  batches: fuzzBatches,
  'group-metadata': fuzzGroupMetadata,
  login: fuzzLogin,
  requests: (round) => fuzzRequests(round, 'alone'),
  'node-requests': (round) => fuzzRequests(round, 'quorum'),
  push: fuzzPush,
  jobs: fuzzJobs,
  calls: fuzzCalls,
  sessions: (round) => fuzzTraffic(round, 'requests'),
  client: (round) => fuzzTraffic(round, 'responses'),
};

async function run({ target, seed }: { readonly target: string; readonly seed: number }): Promise<void> {
  const round = new Round(seed);
  const started = process.cpuUsage();
  let failure: string | undefined;
  try {
    await new Promise<void>((resolve, reject) => {
      process.removeAllListeners('uncaughtException').on('uncaughtException', reject);
      Promise.resolve(round)
        .then(TARGETS[target])
        .then(() => resolve(), reject);
    });
    const kibibytes = process.resourceUsage().maxRSS;
    if (kibibytes * 1024 > RESIDENT_BYTES_MAX) throw new Error(`the process has used ${kibibytes} KiB of memory`);
  } catch (reason) {
    failure = `${inspect(reason)}\n${round.describeLatest()}`;
  }
  const { user, system } = process.cpuUsage(started);
  const rssBytes = process.resourceUsage().maxRSS * 1024;
  process.send?.({ inputs: round.inputs, cpuMs: (user + system) / 1000, rssBytes, failure });
}

process.on('message', (message: Parameters<typeof run>[0]) => void run(message));
