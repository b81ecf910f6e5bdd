import { type Command, Option } from 'commander';
import { lazyAction } from './run.js';

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;
const load = () => import('../contexts/contexts.js');

export function addContexts(program: Command): void {
  const contexts = program.command('context').description('save brokers and credentials under a name');
  contexts
    .command('list')
    .description('list the contexts')
    .action(lazyAction(async () => (await load()).list));
  contexts
    .command('set <name>')
    .description('create or replace a context for the given --brokers')
    .option('--tls', 'connect with TLS')
    .option('--ca <path>', 'PEM file of trusted certificate authorities; implies --tls')
    .option('--username <name>', 'user name')
    .option('--password-stdin', 'read the password from standard input')
    .addOption(new Option('--mechanism <name>', 'SASL mechanism').choices(MECHANISMS).default('SCRAM-SHA-512'))
    .action(lazyAction(async () => (await load()).set));
  contexts
    .command('use <name>')
    .description('set the current context')
    .action(lazyAction(async () => (await load()).use));
  contexts
    .command('delete <name>')
    .description('delete a context')
    .action(lazyAction(async () => (await load()).remove));
}
