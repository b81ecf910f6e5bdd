import { type Command, InvalidArgumentError } from 'commander';
import { type Condition, WHERE_HELP, parseCondition } from '../dead/where.js';
import { contractsOption, integer, lazyAction } from './run.js';

const load = () => import('../dead/dead.js');
const NAME_HELP = 'a queue, a topic or a group';
const OFFSET_HELP = 'the number that "dead show" prints first';
const DEFAULT_LIMIT = 20;
const MAX_RATE = 1_000_000;

export function addDead(program: Command): void {
  const dead = program.command('dead').description('list, show, redrive and discard dead letters');
  dead
    .command('list')
    .description('count the dead letters of each group')
    .action(lazyAction(async () => (await load()).list));
  dead
    .command('show')
    .argument('<name>', NAME_HELP)
    .description('print dead letters, oldest first')
    .option('-w, --where <condition>', WHERE_HELP, condition)
    .option('-n, --limit <number>', 'maximum number of dead letters, 0 for all', integer(0), DEFAULT_LIMIT)
    .option('--all', 'include those that were redriven or discarded')
    .addOption(contractsOption())
    .action(lazyAction(async () => (await load()).show));
  dead
    .command('redrive')
    .argument('<name>', NAME_HELP)
    .description('redeliver dead letters to the group in which they failed')
    .option('-w, --where <condition>', WHERE_HELP, condition)
    .option('-n, --limit <number>', 'maximum number of dead letters', integer(1))
    .option('--rate <number>', 'maximum number per second', integer(1, MAX_RATE))
    .option('--force', 'include those that are expired, superseded or were redriven too often')
    .option('--dry-run', 'count the matching dead letters without redriving them')
    .action(lazyAction(async () => (await load()).redrive));
  dead
    .command('retry')
    .argument('<name>', NAME_HELP)
    .argument('<offset>', OFFSET_HELP, integer(0))
    .description('redeliver one dead letter to the group in which it failed')
    .action(lazyAction(async () => (await load()).retry));
  dead
    .command('discard')
    .argument('<name>', NAME_HELP)
    .argument('<offset>', OFFSET_HELP, integer(0))
    .description('mark one dead letter so that it is never redriven, and remove its failed job')
    .action(lazyAction(async () => (await load()).discard));
}

function condition(text: string, previous: readonly Condition[] = []): readonly Condition[] {
  const found = parseCondition(text);
  if (found === undefined) throw new InvalidArgumentError(`Expected ${WHERE_HELP}.`);
  return [...previous, found];
}
