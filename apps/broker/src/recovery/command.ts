import { resolve } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { type RebuildReport, StartFault, loadRecovery } from '@trunkline/broker';
import { ApiError } from '@trunkline/kernel';
import { NodeNetwork, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { Command, InvalidArgumentError, Option } from 'commander';
import { diskOf } from '../command-disk.js';
import { configuredDirs } from '../inspect/check-command.js';
import { describeNextSteps, describeRebuild } from './report.js';

const HELP = `
Use it when a majority of the voters is lost permanently, or for a copy of a cluster that runs beside the original.
Stop the node first. Without a directory, it uses those that "start" would use in this environment.
If it is interrupted, the node does not start until you have run it again.`;

interface RecoverOptions {
  readonly survivors?: readonly number[];
  readonly join?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly force?: boolean;
}

/** Parses and runs `recover-quorum …`. */
export async function runRecoverCommand(args: readonly string[]): Promise<void> {
  const program = new Command('trunkline-broker');
  program
    .command('recover-quorum')
    .description('rebuild the metadata quorum from one surviving node')
    .argument('[dirs...]', 'all data directories of the node')
    .option('--survivors <N,...>', 'the other nodes whose disks survive, and that will use --join', parseNodeIds)
    .addOption(
      new Option('--join <ID>', 'move this node and its partitions into the rebuilt cluster').conflicts('survivors'),
    )
    .option('--dry-run', 'say what may be lost, and change nothing')
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--force', 'rebuild although enough voters for a majority accept connections')
    .addHelpText('after', HELP)
    .action(async (given: readonly string[], options: RecoverOptions) => {
      const dirs = [...new Set((given.length > 0 ? given : configuredDirs()).map((dir) => resolve(dir)))];
      await recover(dirs, options).catch((reason: unknown) => {
        throw reason instanceof ApiError ? new StartFault(reason.detail, { cause: reason }) : reason;
      });
    });
  await program.parseAsync([...args], { from: 'user' });
}

async function recover(dirs: readonly string[], options: RecoverOptions): Promise<void> {
  const { joinRebuiltQuorum, rebuildQuorum } = await loadRecovery();
  const deps = { disk: diskOf(dirs), network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c };
  const { join, survivors: survivorIds = [] } = options;
  process.stderr.write('reading the metadata log\n');
  if (join !== undefined) {
    const hasJoined = await joinRebuiltQuorum(deps, {
      dirs,
      clusterId: join,
      confirm: ({ nodeId, clusterId, savedMetadataDir }) => {
        print(`Node ${nodeId} leaves cluster ${clusterId} for cluster ${join}.`);
        print('Once it starts, it deletes its records beyond those of each partition leader.');
        print(`The current metadata is kept in ${savedMetadataDir}`);
        return confirm(options);
      },
    });
    if (hasJoined) print(`joined: cluster.id=${join}; start the node`);
    return;
  }
  let nodeId = -1;
  const clusterId = await rebuildQuorum(deps, {
    dirs,
    survivorIds,
    confirm: (report) => {
      ({ nodeId } = report);
      print(describeRebuild(report));
      if (options.force !== true) rejectLiveQuorum(report);
      return confirm(options);
    },
  });
  if (clusterId !== undefined) print(describeNextSteps(nodeId, clusterId));
}

/** A rebuild beside a working quorum would split the cluster in two. */
function rejectLiveQuorum({ nodeId, voterIds, reachableVoterIds }: RebuildReport): void {
  const available = reachableVoterIds.length + (voterIds.includes(nodeId) ? 1 : 0);
  if (reachableVoterIds.length === 0 || 2 * available <= voterIds.length) return;
  const why = `the quorum is not lost: voters ${reachableVoterIds.join(', ')} accept connections`;
  throw new StartFault(`${why}. Start this node, or pass --force if it is a copy that must become a separate cluster`);
}

async function confirm({ dryRun, yes }: RecoverOptions): Promise<boolean> {
  if (dryRun === true) {
    print('dry run: nothing was changed');
    return false;
  }
  if (yes !== true && !(await ask())) throw new StartFault('nothing was changed');
  print('writing the metadata and the cluster id');
  return true;
}

async function ask(): Promise<boolean> {
  if (!process.stdin.isTTY) throw new StartFault('there is no terminal to confirm this, so pass --yes');
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  terminal.once('SIGINT', () => process.exit(130));
  try {
    return /^\s*y(es)?\s*$/i.test(await terminal.question('Continue? [y/N] '));
  } finally {
    terminal.close();
  }
}

function parseNodeIds(text: string): readonly number[] {
  if (!/^\d{1,9}(,\d{1,9})*$/.test(text)) throw new InvalidArgumentError('It must be node ids, such as 2,3.');
  return text.split(',').map(Number);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
