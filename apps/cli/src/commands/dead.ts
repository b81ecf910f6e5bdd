import { type Command, InvalidArgumentError } from 'commander';
import { type Condition, WHERE, parseCondition } from '../dead/where.js';
import { contractsOption, count, running } from './run.js';

const load = () => import('../dead/dead.js');
const NAME = 'a queue, a topic or a group';
const SHOWN = 20;
const RATE_MAX = 1_000_000;

export function addDead(program: Command): void {
  const dead = program.command('dead').description('list, show and redrive dead letters');
  dead
    .command('list')
    .description('count the dead letters of each group')
    .action(running(async () => (await load()).list));
  dead
    .command('show')
    .argument('<name>', NAME)
    .description('print dead letters, oldest first')
    .option('-w, --where <condition>', WHERE, condition)
    .option('-n, --limit <number>', 'maximum number of dead letters, 0 for all', count(0), SHOWN)
    .option('--all', 'include those that were redriven')
    .addOption(contractsOption())
    .action(running(async () => (await load()).show));
  dead
    .command('redrive')
    .argument('<name>', NAME)
    .description('send dead letters back to the group in which they failed')
    .option('-w, --where <condition>', WHERE, condition)
    .option('-n, --limit <number>', 'maximum number of dead letters', count(1))
    .option('--rate <number>', 'maximum number per second', count(1, RATE_MAX))
    .option('--dry-run', 'only count them')
    .action(running(async () => (await load()).redrive));
}

function condition(text: string, before: readonly Condition[] = []): readonly Condition[] {
  const found = parseCondition(text);
  if (found === undefined) throw new InvalidArgumentError(`Expected ${WHERE}.`);
  return [...before, found];
}
