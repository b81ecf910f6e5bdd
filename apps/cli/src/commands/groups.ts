import type { Command } from 'commander';
import { PLACES } from '../core/time.js';
import { many, place, running } from './run.js';

const load = () => import('../groups/groups.js');

export function addGroups(program: Command): void {
  const groups = program.command('groups').description('list, describe, reset and delete consumer groups');
  groups
    .command('list')
    .description('list the groups and their lag')
    .action(running(async () => (await load()).list));
  groups
    .command('describe <group>')
    .description('members, offsets and lag of a group')
    .action(running(async () => (await load()).describe));
  groups
    .command('reset <group>')
    .description('move the offsets of a group that has no members')
    .requiredOption('--to <position>', PLACES, place)
    .option('-t, --topic <topic>', 'only this topic; repeatable (default: all topics of the group)', many)
    .option('--dry-run', 'only show what would change')
    .action(running(async () => (await load()).reset));
  groups
    .command('delete <groups...>')
    .description('delete groups without members, with their offsets')
    .action(running(async () => (await load()).remove));
}
