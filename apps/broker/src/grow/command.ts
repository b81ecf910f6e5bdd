import { type GrownDirectory, growDirectory } from '@trunkline/broker';
import { crc32c, nodeClock, stderrLogger } from '@trunkline/platform';
import { Command } from 'commander';
import { diskOf } from '../command-disk.js';

const HELP = `
Keeps all topics, offsets, jobs and transactions in place. Afterwards the directory starts only as a cluster node,
so neither a single node nor embedded() can open it.

Then:
  1. Start this node with controller.quorum.voters naming all three nodes.
  2. Format the other two with "format --join" and this cluster id, and start them with the same settings.
  3. Run "trunkline cluster grow".`;

/** Parses and runs `grow …`. */
export async function runGrowCommand(args: readonly string[]): Promise<void> {
  const program = new Command('trunkline-broker');
  program
    .command('grow')
    .description('make a stopped single or embedded broker the first node of a cluster')
    .allowExcessArguments(false)
    .argument('<dir>', 'its data directory; with several, the first of log.dirs')
    .option('--dry-run', 'only check the directory')
    .addHelpText('after', HELP)
    .action(async (dataDir: string, { dryRun = false }: { readonly dryRun?: boolean }) => {
      const ports = { disk: diskOf([dataDir]), clock: nodeClock, crc32c, logger: stderrLogger('warn') };
      const onProgress = (step: string): void => void process.stderr.write(`${step}\n`);
      process.stdout.write(describe(dataDir, await growDirectory({ dataDir, dryRun, onProgress, ...ports }), dryRun));
    });
  await program.parseAsync([...args], { from: 'user' });
}

function describe(dataDir: string, { clusterId, nodeId, wasSingle }: GrownDirectory, dryRun: boolean): string {
  const verb = wasSingle ? (dryRun ? 'would become' : 'is now') : 'is already';
  return `${dataDir} ${verb} a cluster node: cluster.id=${clusterId}, node.id=${nodeId}
start it first, with controller.quorum.voters naming all nodes, and format each other node with:
  trunkline-broker format --join --cluster-id=${clusterId} --node-id N --data-dir DIR
when all nodes run: trunkline cluster grow
`;
}
