import { type Command, InvalidArgumentError, Option } from 'commander';
import { CliError } from '../core/errors.js';
import { suggestionFor } from './mistyped.js';
import { duration, lazyAction, withPageOptions, withPayloadOptions } from './run.js';

const load = () => import('../jobs/schedules.js');

/** A time needs its zone, because the operator's may differ from the schedule's. `Date.parse` accepts February 30. */
function time(text: string): number {
  const [, day] = /^(\d{4}-\d\d-\d\d)(T.+(Z|[+-]\d\d:\d\d))?$/.exec(text) ?? [];
  const atMs = Date.parse(text);
  if (day !== undefined && atMs >= 0 && new Date(day).toISOString().startsWith(day)) return atMs;
  throw new InvalidArgumentError('Expected a time with its zone, such as 2026-01-31T12:00:00Z, or a date in UTC.');
}

export function addSchedules(program: Command): void {
  const schedules = program
    .command('schedules')
    .description('list and run schedules, and show, edit or delete stored ones');
  const list = lazyAction(async () => (await load()).list);
  withPageOptions(schedules.command('list [queue]', { isDefault: true }), 'id')
    .description("list the services' schedules with their last and next run, or the stored schedules of a queue")
    .action((...args: Parameters<typeof list>) =>
      // A single word can be a queue, so it counts as a mistyped command only after that has failed.
      list(...args).catch((reason: unknown) => {
        const suggestion = suggestionFor(schedules);
        if (suggestion === undefined || !(reason instanceof CliError)) throw reason;
        const hint = `'${args[0]}' was read as the name of a queue. ${suggestion}`;
        throw new CliError(`${reason.message}\n${hint}`, { cause: reason, exitCode: reason.exitCode });
      }),
    );
  schedules
    .command('show <queue> <id>')
    .description('print a stored schedule with its payload')
    .action(lazyAction(async () => (await load()).show));
  withPayloadOptions(schedules.command('edit <queue> <id>'))
    .description("change a stored schedule's times or payload; everything else stays")
    .option('--cron <expression>', "run at these times, in the schedule's time zone")
    .option('--time-zone <name>', 'an IANA name such as Europe/Berlin')
    .addOption(
      new Option('--every <duration>', 'run at this interval').argParser(duration).conflicts(['cron', 'timeZone']),
    )
    .action(lazyAction(async () => (await load()).edit));
  schedules
    .command('run-now <name> [id]')
    .description('run a schedule once more: SERVICE.NAME, or the queue and id of a stored one; its next time stays')
    .option('--at <time>', "the atMs that the handler of a service's schedule sees (default: now)", time)
    .action(lazyAction(async () => (await load()).runNow));
  schedules
    .command('delete <queue> <id>')
    .description('delete a stored schedule; runs that were already enqueued stay')
    .action(lazyAction(async () => (await load()).remove));
}
