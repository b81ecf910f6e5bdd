import type { Command } from 'commander';
import { contractsOption, pairs, lazyAction } from './run.js';

export function addCalls(program: Command): void {
  program
    .command('request <call> [value]')
    .description('send a request and print the response; exits with 1 for an error response')
    .option('-k, --key <key>', 'key that selects the partition')
    .option('-H, --header <name=value>', 'add a header; repeatable', pairs)
    .option('--stream', 'the call responds with a stream; print one item per line')
    .option('--content-type <type>', 'content type of the value (default: application/json)')
    .addOption(contractsOption().conflicts('contentType'))
    .option('--pretty', 'indent JSON responses')
    .action(lazyAction(async () => (await import('../calls/request.js')).request));
}
