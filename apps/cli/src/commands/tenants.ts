import type { Command } from 'commander';
import { integer, lazyAction, orNone, rate, withPageOptions } from './run.js';

const load = () => import('../jobs/tenants.js');

export function addTenants(program: Command): void {
  const tenants = program
    .command('tenants')
    .description('list, limit, pause, resume, purge and erase the tenants of a queue');
  withPageOptions(tenants.command('list <queue>'), 'name')
    .description('list the tenants that have unfinished jobs or settings')
    .action(lazyAction(async () => (await load()).list));
  tenants
    .command('limits <queue> <tenant>')
    .description('show a tenant, or change its own limits; the value none removes one')
    .option('--weight <number>', 'its share of the workers while other tenants have jobs', orNone(integer(1, 1_000)))
    .option('--concurrency <count>', 'its jobs that run at once in all processes', orNone(integer(1, 100_000)))
    .option('--rate <count/time>', 'how often its jobs start, such as 100/1m', orNone(rate))
    .action(lazyAction(async () => (await load()).limits));
  tenants
    .command('pause <queue> <tenant>')
    .description("keep a tenant's jobs from starting until it is resumed")
    .action(lazyAction(async () => (await load()).pause));
  tenants
    .command('resume <queue> <tenant>')
    .description('resume a tenant that is paused or slowed')
    .action(lazyAction(async () => (await load()).resume));
  tenants
    .command('purge <queue> <tenant>')
    .description("cancel a tenant's delayed, waiting and retrying jobs")
    .action(lazyAction(async () => (await load()).purge));
  tenants
    .command('erase <queue> <tenant>')
    .description("delete a tenant's stored schedules and all its jobs, and close its dead letters")
    .action(lazyAction(async () => (await load()).erase));
}
