import { type Command, InvalidArgumentError, Option } from 'commander';
import { collect, integer, lazyAction, pairs } from './run.js';

const SCRAM_MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'];
const OPERATIONS =
  'all read write create delete alter describe cluster_action describe_configs alter_configs idempotent_write'.split(
    ' ',
  );

const loadUsers = () => import('../security/users.js');
const loadAcls = () => import('../security/acls.js');
const loadQuotas = () => import('../security/quotas.js');

export function addUsers(program: Command): void {
  const users = program.command('users').description('manage SCRAM users');
  const mechanism = (description: string): Option =>
    new Option('--mechanism <name>', description).choices(SCRAM_MECHANISMS);
  users
    .command('list')
    .description('list the users and their mechanisms')
    .action(lazyAction(async () => (await loadUsers()).list));
  users
    .command('set <name>')
    .description('create a user, or change a password')
    .requiredOption('--password-stdin', 'read the password from standard input')
    .addOption(mechanism("only this mechanism (default: all of the user's, or SCRAM-SHA-512 for a new user)"))
    .option('--iterations <count>', 'PBKDF2 iterations (default: unchanged, or 4096)', integer(4_096, 16_384))
    .action(lazyAction(async () => (await loadUsers()).set));
  users
    .command('delete <name>')
    .description("delete a user's credentials; ACLs stay")
    .addOption(mechanism('only this mechanism'))
    .action(lazyAction(async () => (await loadUsers()).remove));
}

export function addAcls(program: Command): void {
  const acls = program.command('acls').description('manage access control lists');
  withAclOptions(acls.command('list'))
    .description('list the ACLs; with a resource, those that apply to it')
    .action(lazyAction(async () => (await loadAcls()).list));
  withAclOptions(acls.command('add'))
    .description('allow or deny a principal operations on resources')
    .action(lazyAction(async () => (await loadAcls()).add));
  withAclOptions(acls.command('remove'))
    .description('remove the ACLs that match exactly')
    .action(lazyAction(async () => (await loadAcls()).remove));
}

export function addQuotas(program: Command): void {
  const quotas = program.command('quotas').description('manage the quotas of users and clients');
  quotas
    .command('list')
    .description('list the quotas')
    .action(lazyAction(async () => (await loadQuotas()).list));
  quotas
    .command('alter')
    .description('change the quotas of a user, a client ID, both together, or an IP address')
    .addOption(new Option('--user <name>', 'a user').conflicts('defaultUser'))
    .option('--default-user', 'each user without a quota of its own')
    .addOption(new Option('--client-id <id>', 'a client ID').conflicts('defaultClientId'))
    .option('--default-client-id', 'each client ID without a quota of its own')
    .addOption(new Option('--ip <address>', 'an IP address').conflicts('defaultIp'))
    .option('--default-ip', 'each IP address without a quota of its own')
    .option(
      '--set <name=value>',
      'producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate, or for an IP address connection_creation_rate; repeatable',
      pairs,
    )
    .option('--unset <name>', 'remove a quota; repeatable', collect)
    .action(lazyAction(async () => (await loadQuotas()).alter));
}

function withAclOptions(command: Command): Command {
  return command
    .option('--principal <name>', 'such as User:alice, or User:* for everyone; "User:" may be omitted')
    .option('--operation <name>', `${OPERATIONS.join(', ')}; repeatable`, operations)
    .option('-t, --topic <name>', 'a topic, or * for all; repeatable', collect)
    .option('-g, --group <name>', 'a group; repeatable', collect)
    .option('--transactional-id <id>', 'a transactional ID; repeatable', collect)
    .option('--cluster', 'the cluster')
    .option('--prefixed', 'the names are prefixes')
    .option('--host <address>', "the client's IP address (default: any)")
    .option('--deny', 'denying ACLs instead of allowing ones');
}

/** Also accepts Kafka's spelling, such as `DescribeConfigs`. */
function operations(text: string, previous: readonly string[] = []): string[] {
  const plain = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, '');
  const found = OPERATIONS.find((name) => plain(name) === plain(text));
  if (found === undefined) throw new InvalidArgumentError(`Expected one of ${OPERATIONS.join(', ')}.`);
  return [...previous, found];
}
