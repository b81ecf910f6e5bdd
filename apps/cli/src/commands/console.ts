import { type Command, InvalidArgumentError } from 'commander';
import { CONSOLE_PORT } from '../console/port.js';
import { collect, integer, lazyAction } from './run.js';

export function addConsole(program: Command): void {
  program
    .command('console')
    .description('serve the web console until Ctrl-C, and print a link that logs in')
    .option('-p, --port <number>', 'port to listen on, 0 for any free port', integer(0, 65_535), CONSOLE_PORT)
    .option('--host <address>', 'address to listen on', address, '127.0.0.1')
    .option(
      '--metrics-port <number>',
      'also serve /metrics for Prometheus on this port, without a token',
      integer(0, 65_535),
    )
    .option('--allowed-host <name>', 'a host name that browsers use, besides localhost; repeatable', collect)
    .option('--read-only', 'reject every action')
    .option('--redact <names...>', 'never show the values of these payload fields and headers')
    .option('--token-file <path>', 'read the token from a file (default: TRUNKLINE_CONSOLE_TOKEN, or a random one)')
    .option('--shared-topic-prefix <prefix>', "the sharedTopicPrefix of the services' buses")
    .action(lazyAction(async () => (await import('../console/console.js')).serveConsole));
}

/** Node would listen on every interface for an empty address, such as that of an unset shell variable. */
function address(text: string): string {
  if (/^[\w.:-]+$/.test(text)) return text;
  throw new InvalidArgumentError('Expected an IP address or a host name.');
}
