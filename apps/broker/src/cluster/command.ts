import { Command, Option } from 'commander';
import { dataDirFromEnvironment } from '../data-dir.js';
import { FlagError, settingPairs } from '../flags.js';
import { type ClusterOptions, startCluster, startClusterNode } from './cluster.js';

const DATA_DIR = '.trunkline-cluster';

/** Parses and runs `cluster …`. Exits the process after printing help or a usage error. */
export async function runClusterCommand(args: readonly string[]): Promise<void> {
  // Without positional options, `start-node 2 --data-dir DIR` would set the option of the same name on `cluster`.
  const program = new Command('trunkline-broker').enablePositionalOptions();
  const cluster = withOptions(program.command('cluster').enablePositionalOptions())
    .description('start a cluster on this machine for development and tests, with one process and port per node')
    .allowExcessArguments()
    .addHelpText('after', '\nPrints each node\'s process id, then "ready HOST:PORT,..." once all nodes are serving.')
    .action((options: RawOptions) => {
      const [word] = cluster.args;
      if (word !== undefined) cluster.error(`error: unknown command '${word}'; "cluster" has only "start-node"`);
      return startCluster(optionsOf(options, cluster));
    });
  const startNode = withOptions(cluster.command('start-node'))
    .description('restart a killed node, or add a node (an added node hosts partitions but is not a voter)')
    .argument('<id>', 'the node id, starting at 1')
    .allowExcessArguments(false)
    .action((id: string, options: RawOptions) =>
      startClusterNode(Number(id), optionsOf({ ...cluster.opts<RawOptions>(), ...options }, startNode)),
    );
  await program.parseAsync([...args], { from: 'user' });
}

interface RawOptions {
  readonly nodes?: string;
  readonly basePort?: string;
  readonly dataDir?: string;
  readonly set?: string[];
}

function withOptions(command: Command): Command {
  const many = (text: string, before: string[] | undefined): string[] => [...(before ?? []), text];
  return command
    .addOption(new Option('--nodes <N>', 'the number of brokers, each a voter of the metadata quorum (default 3)'))
    .addOption(new Option('--base-port <PORT>', 'the port of node 1; each further node uses the next port (default 19092)'))
    .addOption(new Option('--data-dir <DIR>', `the directory for the data of all nodes (default $TRUNKLINE_DATA_DIR, else ${DATA_DIR})`))
    .addOption(new Option('--set <KEY=VALUE>', 'a setting for every node, by its Kafka name; repeatable').argParser(many)); // prettier-ignore
}

function optionsOf({ nodes, basePort, dataDir, set }: RawOptions, command: Command): ClusterOptions {
  try {
    const settings = settingPairs(set ?? []);
    const directory = dataDir ?? dataDirFromEnvironment(process.env) ?? DATA_DIR;
    return { nodes: numberOf(nodes), basePort: numberOf(basePort), dataDir: directory, settings };
  } catch (error) {
    if (error instanceof FlagError) command.error(error.message);
    throw error;
  }
}

const numberOf = (text: string | undefined): number | undefined => (text === undefined ? undefined : Number(text));
