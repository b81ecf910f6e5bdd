import type { Command } from 'commander';
import { lazyAction, withPageOptions } from './run.js';

const load = () => import('../jobs/schedules.js');

export function addSchedules(program: Command): void {
  const schedules = program.command('schedules').description('list schedules, and show or delete stored ones');
  withPageOptions(schedules.command('list [queue]', { isDefault: true }), 'id')
    .description("list the services' schedules with their last and next run, or the stored schedules of a queue")
    .action(lazyAction(async () => (await load()).list));
  schedules
    .command('show <queue> <id>')
    .description('print a stored schedule with its payload')
    .action(lazyAction(async () => (await load()).show));
  schedules
    .command('delete <queue> <id>')
    .description('delete a stored schedule; runs that were already enqueued stay')
    .action(lazyAction(async () => (await load()).remove));
}
