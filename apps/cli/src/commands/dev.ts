import type { Command } from 'commander';
import { integer, lazyAction } from './run.js';

const PORT = 9092;

export function addDev(program: Command): void {
  program
    .command('dev')
    .description('run a local broker with a sample topic, queue and call until Ctrl-C')
    .option('-p, --port <number>', 'port on 127.0.0.1, 0 for any free port', integer(0, 65_535), PORT)
    .option('--data-dir <path>', 'store the data in this directory (default: in memory)')
    .action(lazyAction(async () => (await import('../dev/dev.js')).dev));
}
