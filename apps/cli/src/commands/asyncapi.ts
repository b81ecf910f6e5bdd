import type { Command } from 'commander';
import { lazyAction } from './run.js';

export function addAsyncApi(program: Command): void {
  program
    .command('asyncapi')
    .description('print the AsyncAPI document of your contracts; needs no broker')
    .argument('<module...>', 'compiled ESM or CommonJS modules that export contracts')
    .option('--out <file>', 'write the document to a file')
    .option('--diff <file>', 'list the breaking changes since this document; exits with 1 if there are any')
    .option(
      '--app <module>',
      'the root Nest module or a Bus, so that --diff warns of renamed groups and removed workers',
    )
    .option('--export <name>', 'the export of --app (default: AppModule, or the only module or Bus)')
    .option('--title <text>', 'title of the document', 'Messages')
    .option('--document-version <text>', 'version of the document', '1.0.0')
    .action(lazyAction(async () => (await import('../asyncapi/asyncapi.js')).asyncapi));
}
