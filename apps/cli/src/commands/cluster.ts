import { Argument, type Command, InvalidArgumentError, Option } from 'commander';
import { collect, duration, integer, lazyAction, pairs } from './run.js';

const loadCluster = () => import('../cluster/cluster.js');
const loadQuorum = () => import('../cluster/quorum.js');
const loadReassign = () => import('../cluster/reassign.js');

const DEFAULT_THROTTLE = 50_000_000;

const nodeId = (): Argument => new Argument('<node-id>').argParser(integer(0));

export function addCluster(program: Command): void {
  const cluster = program.command('cluster').description('show, balance, grow and shrink the cluster');
  addOperations(cluster);
  cluster
    .command('describe')
    .description('show the brokers, and the partitions that lack a leader or an in-sync replica')
    .action(lazyAction(async () => (await loadCluster()).describe));
  cluster
    .command('elect')
    .description('return leadership to the preferred replicas')
    .option('-t, --topic <topic>', 'only this topic')
    .option('-p, --partition <number>', 'only this partition of it', integer(0))
    .option('--unclean', 'elect the most complete live replica of leaderless partitions; this may lose records')
    .action(lazyAction(async () => (await loadCluster()).elect));
  cluster
    .command('features')
    .description('show or change the feature levels')
    .option('--set <name=level>', 'upgrade or downgrade a feature; 0 disables it; repeatable', pairs)
    .action(lazyAction(async () => (await loadCluster()).features));
  cluster
    .command('log-level')
    .description("change a broker's log level until it restarts")
    .addArgument(nodeId())
    .addArgument(new Argument('<level>').choices(['debug', 'info', 'warn', 'error']))
    .action(lazyAction(async () => (await loadCluster()).logLevel));
  cluster
    .command('unregister')
    .description('forget a broker that was removed permanently')
    .addArgument(nodeId())
    .action(lazyAction(async () => (await loadCluster()).unregister));
}

function addOperations(cluster: Command): void {
  const moving = (name: string): Command =>
    cluster
      .command(name)
      .option(
        '--throttle <bytes>',
        'bytes per second that a broker copies',
        integer(1, 9_999_999_999),
        DEFAULT_THROTTLE,
      )
      .option('--dry-run', 'only show the plan');
  moving('balance')
    .description('spread replicas and leaders over the brokers and racks, and replicate the internal topics')
    .option('--replication-factor <number>', 'raise all topics to this many replicas', integer(1, 1_000))
    .action(lazyAction(async () => (await import('../cluster/balance.js')).balance));
  moving('decommission')
    .description('remove a node: cordon it, move its replicas away, remove its vote and unregister it')
    .addArgument(nodeId())
    .addOption(new Option('--cancel', 'stop the decommission, and keep the node').conflicts('dryRun'))
    .action(lazyAction(async () => (await import('../cluster/decommission.js')).decommission));
  moving('grow')
    .description('after "trunkline-broker grow": give the new nodes a vote, and every topic three replicas')
    .action(lazyAction(async () => (await import('../cluster/grow.js')).grow));
  cluster
    .command('safe-to-stop')
    .description('exit with 0 only if no partition and no quorum depends on a node')
    .addArgument(nodeId())
    .option('--wait <duration>', 'check repeatedly until it is safe, for at most this long', duration)
    .action(lazyAction(async () => (await import('../cluster/safe-to-stop.js')).safeToStop));
}

export function addQuorum(program: Command): void {
  const quorum = program.command('quorum').description('show and change the voters of the metadata quorum');
  quorum
    .command('describe')
    .description('show the leader, voters and observers, and their lag')
    .action(lazyAction(async () => (await loadQuorum()).describe));
  quorum
    .command('add')
    .description('make a running observer a voter')
    .addArgument(nodeId())
    .requiredOption('--listener <NAME://host:port>', 'its controller listener; repeatable', collect)
    .option('--directory-id <id>', 'needed only if several observers have this node ID')
    .action(lazyAction(async () => (await loadQuorum()).add));
  quorum
    .command('remove')
    .description('remove a voter')
    .addArgument(nodeId())
    .action(lazyAction(async () => (await loadQuorum()).remove));
}

export function addReassign(program: Command): void {
  const reassign = program.command('reassign').description('move replicas between brokers');
  reassign
    .command('start')
    .description('move one partition, the partitions of a plan, or everything on a broker')
    .option('-t, --topic <topic>', 'the topic of one partition')
    .option('-p, --partition <number>', 'its index', integer(0))
    .option('--replicas <id,...>', 'its new brokers, the preferred leader first', nodeIds)
    .addOption(
      new Option('--file <path>', "a plan in Kafka's reassignment JSON format").conflicts(['topic', 'evacuate']),
    )
    .addOption(
      new Option('--evacuate <node-id>', "move this broker's replicas to the least loaded others")
        .argParser(integer(0))
        .conflicts('topic'),
    )
    .option(
      '--throttle <bytes>',
      'bytes per second for each broker, until "reassign finish"',
      integer(1, 9_999_999_999),
    )
    .option('--dry-run', 'only show the moves')
    .action(lazyAction(async () => (await loadReassign()).start));
  reassign
    .command('list')
    .description('list the moves in progress')
    .action(lazyAction(async () => (await loadReassign()).list));
  reassign
    .command('cancel')
    .description('revert the moves in progress')
    .option('-t, --topic <topic>', 'only those of this topic')
    .action(lazyAction(async () => (await loadReassign()).cancel));
  reassign
    .command('finish')
    .description('remove all replication throttles; fails while a move is in progress')
    .action(lazyAction(async () => (await loadReassign()).finish));
}

function nodeIds(text: string): number[] {
  if (/^\d{1,9}(, ?\d{1,9})*$/.test(text)) return text.split(',').map(Number);
  throw new InvalidArgumentError('Expected node IDs such as 1,2,3.');
}
