import type { Command } from 'commander';
import { POSITION_HELP } from '../core/time.js';
import { collect, position, lazyAction } from './run.js';

const load = () => import('../groups/groups.js');
const loadReset = () => import('../groups/reset.js');
const PREFIX_OPTION = ['--shared-topic-prefix <prefix>', "the sharedTopicPrefix of the subscribers' bus"] as const;

export function addGroups(program: Command): void {
  const groups = program
    .command('groups')
    .description('list, describe, pause, resume, reset and delete consumer groups');
  groups
    .command('list')
    .description('list the groups and their lag')
    .action(lazyAction(async () => (await load()).list));
  groups
    .command('describe <group>')
    .description('show the members, offsets and lag of a group')
    .action(lazyAction(async () => (await load()).describe));
  groups
    .command('pause <group>')
    .description('stop a group of subscribers from handling events until it is resumed')
    .option(...PREFIX_OPTION)
    .action(lazyAction(async () => (await loadReset()).pause));
  groups
    .command('resume <group>')
    .description('resume a paused group of subscribers')
    .option(...PREFIX_OPTION)
    .action(lazyAction(async () => (await loadReset()).resume));
  groups
    .command('reset <group>')
    .description('reset the offsets of a group that is paused or has no members')
    .requiredOption('--to <position>', POSITION_HELP, position)
    .option('-t, --topic <topic>', 'only this topic; repeatable (default: all topics of the group)', collect)
    .option('--dry-run', 'only show what would change')
    .option(...PREFIX_OPTION)
    .action(lazyAction(async () => (await loadReset()).reset));
  groups
    .command('delete <groups...>')
    .description('delete groups without members, with their offsets')
    .action(lazyAction(async () => (await import('../groups/delete.js')).remove));
}
