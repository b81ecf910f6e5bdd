import { type Command, Option } from 'commander';
import { integer, collect, pairs, lazyAction } from './run.js';

const load = () => import('../topics/topics.js');

export function addTopics(program: Command): void {
  const topics = program.command('topics').description('list, describe, create, alter and delete topics');
  topics
    .command('list')
    .description('list the topics and their message counts')
    .option('--internal', "include the cluster's internal topics and the bus's own topics")
    .addOption(
      new Option(
        '--hide-bus',
        "hide the bus's own topics, such as inboxes and dead letters (default on a terminal)",
      ).conflicts('internal'),
    )
    .action(lazyAction(async () => (await load()).list));
  topics
    .command('describe <topic>')
    .description('show the partitions, replicas and settings of a topic')
    .action(lazyAction(async () => (await load()).describe));
  topics
    .command('create <topic>')
    .description('create a topic')
    .option('-p, --partitions <number>', "number of partitions (default: the broker's)", integer(1, 10_000))
    .option('-r, --replicas <number>', "replication factor (default: the broker's)", integer(1, 100))
    .option('--set <name=value>', 'a setting by its Kafka name, such as retention.ms=3600000; repeatable', pairs)
    .action(lazyAction(async () => (await load()).create));
  topics
    .command('alter <topic>')
    .description('change settings, or add partitions')
    .option('-p, --partitions <number>', 'new total number of partitions', integer(1, 10_000))
    .option('--set <name=value>', 'change a setting; repeatable', pairs)
    .option('--unset <name>', 'reset a setting to its default; repeatable', collect)
    .action(lazyAction(async () => (await load()).alter));
  topics
    .command('delete <topics...>')
    .description('delete topics and their messages')
    .action(lazyAction(async () => (await load()).remove));
}
