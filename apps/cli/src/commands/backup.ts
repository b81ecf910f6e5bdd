import type { Command } from 'commander';
import { duration, integer, lazyAction } from './run.js';

const load = () => import('../backup/backup.js');

const LOCATION_HELP = `
A location is a folder or s3://BUCKET/PREFIX, and holds the backups of one cluster. S3 needs the package aws4fetch,
and reads AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION and AWS_ENDPOINT_URL.
Without the keys, it uses the credential chain of @aws-sdk/credential-provider-node, if that is installed.`;

export function addBackup(program: Command): void {
  const backup = program
    .command('backup')
    .description('back up a running broker or cluster, and restore it')
    .addHelpText('after', LOCATION_HELP);
  const add = (name: string, description: string): Command =>
    backup.command(`${name} <location>`).description(description).addHelpText('after', LOCATION_HELP);
  add('create', 'copy the broker or cluster to a folder or S3; only new data is transferred')
    .option('--full', 'transfer everything again')
    .option('--dry-run', 'estimate the transfer, and write nothing')
    .action(lazyAction(async () => (await load()).create));
  add('list', 'list the backups in a location').action(lazyAction(async () => (await load()).list));
  add('verify', 'read a backup, and fail if it is damaged')
    .option('--id <number>', 'the backup (default: the newest)', integer(1))
    .action(lazyAction(async () => (await load()).verify));
  add('restore', 'verify a backup, and write it to the data directory of a single node; stop all clients first')
    .requiredOption('--data-dir <dir>', 'a directory that is missing or empty')
    .option('--id <number>', 'the backup (default: the newest)', integer(1))
    .option('--keep-expired', 'set retention.ms=-1 on topics whose records retention would delete')
    .option('--dry-run', 'check the directory and the backup, and write nothing')
    .action(lazyAction(async () => (await load()).restore));
  add('prune', 'delete older backups, and the data that only they need')
    .option('--keep <count>', 'the number of newest backups to keep, whatever their age', integer(1))
    .option('--older-than <duration>', 'only backups that are at least this old; the newest always stays', duration)
    .option('--dry-run', 'show what would be deleted')
    .action(lazyAction(async () => (await load()).prune));
}
