import type { Command } from 'commander';
import { count, running } from './run.js';

export function addChecks(program: Command): void {
  program
    .command('doctor')
    .description('check the cluster and suggest fixes; exits with 1 if something is broken')
    .action(running(async () => (await import('../doctor/doctor.js')).doctor));
  program
    .command('bench')
    .description('measure produce, consume and request speed on temporary topics')
    .option('-n, --messages <number>', 'number of messages', count(1, 10_000_000), 20_000)
    .option('--size <number>', 'message size in bytes', count(1, 1_000_000), 200)
    .option('--requests <number>', 'number of sequential requests', count(1, 1_000_000), 200)
    .action(running(async () => (await import('../bench/bench.js')).bench));
}
