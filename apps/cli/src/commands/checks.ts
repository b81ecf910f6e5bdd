import type { Command } from 'commander';
import { integer, lazyAction } from './run.js';

export function addChecks(program: Command): void {
  program
    .command('doctor')
    .description('check the cluster and suggest fixes; exits with 1 if a check fails')
    .action(lazyAction(async () => (await import('../doctor/doctor.js')).doctor));
  program
    .command('bench')
    .description('measure produce, consume and request speed on temporary topics')
    .option('-n, --messages <number>', 'number of messages', integer(1, 10_000_000), 20_000)
    .option('--size <number>', 'message size in bytes', integer(1, 1_000_000), 200)
    .option('--requests <number>', 'number of sequential requests', integer(1, 1_000_000), 200)
    .action(lazyAction(async () => (await import('../bench/bench.js')).bench));
}
