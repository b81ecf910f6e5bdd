import type { Command } from 'commander';
import { lazyAction, withPageOptions } from './run.js';

const load = () => import('../jobs/sets.js');

export function addSets(program: Command): void {
  const sets = program.command('sets').description('list, show and cancel the sets of jobs of a queue');
  withPageOptions(sets.command('list <queue>'), 'name')
    .description('list the sets with their states and counts')
    .action(lazyAction(async () => (await load()).list));
  sets
    .command('show <queue> <set>')
    .description("print a set's state and counts")
    .action(lazyAction(async () => (await load()).show));
  sets
    .command('cancel <queue> <set>')
    .description("cancel a set's unfinished and future members")
    .action(lazyAction(async () => (await load()).cancel));
}
