import { type Command, Option } from 'commander';
import { duration, lazyAction, withPageOptions } from './run.js';

const load = () => import('../jobs/jobs.js');
/** Not imported from the bus, which is loaded only when a command runs. */
const STATES = ['delayed', 'waiting', 'running', 'retrying', 'completed', 'failed', 'cancelled'];

export function addJobs(program: Command): void {
  const jobs = program
    .command('jobs')
    .description('list, show, watch, cancel, retry and clean the jobs of tracked queues');
  withPageOptions(jobs.command('list <queue>'), 'id')
    .description('list jobs, ordered by id')
    .addOption(new Option('--state <state>', 'only jobs in this state').choices(STATES))
    .option('--kind <name>', 'only jobs of this kind')
    .option('--tenant <name>', 'only jobs of this tenant')
    .option('--set <name>', 'only members of this set')
    .action(lazyAction(async () => (await load()).list));
  jobs
    .command('show <queue> <id>')
    .description("print a job's state, progress, error and times")
    .action(lazyAction(async () => (await load()).show));
  jobs
    .command('output <queue> <id>')
    .description('print the output that a job has emitted so far')
    .action(lazyAction(async () => (await import('../jobs/output.js')).output));
  jobs
    .command('watch <queue> <id>')
    .description("follow a job's state, progress and output until it has finished; exit with 1 unless it completes")
    .option('--after <cursor>', 'resume after the event with this cursor, from --output json')
    .action(lazyAction(async () => (await import('../jobs/output.js')).watch));
  jobs
    .command('clean <queue>')
    .description('remove finished jobs; their dead letters stay')
    .addOption(new Option('--state <state>', 'the state of the jobs').choices(STATES.slice(-3)).makeOptionMandatory())
    .option('--older-than <duration>', 'only jobs that finished at least this long ago', duration)
    .action(lazyAction(async () => (await load()).clean));
  jobs
    .command('cancel <queue> <id>')
    .description('keep a job from starting, or abort its signal if it is running')
    .action(lazyAction(async () => (await load()).cancel));
  jobs
    .command('retry <queue> <id>')
    .description('enqueue a failed job again')
    .action(lazyAction(async () => (await load()).retry));
  jobs
    .command('run-now <queue> <id>')
    .description('make a delayed job available now')
    .action(lazyAction(async () => (await load()).runNow));
}
