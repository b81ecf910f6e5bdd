import { type Command, Option } from 'commander';
import { collect, lazyAction } from './run.js';

export function addPlan(program: Command): void {
  program
    .command('plan')
    .description('print the topics, groups and ACLs that an application needs; needs no broker')
    .argument('<module>', 'compiled module that exports the root Nest module or a Bus')
    .option('--export <name>', 'the export to plan (default: AppModule, or the only module or Bus)')
    .option('--bus <name>', 'plan only the bus with this name')
    .option(
      '--contracts <module>',
      'the application sends to every contract that this module exports; repeatable',
      collect,
    )
    .option(
      '--peer <service>',
      'a service that calls this one, responds to its streams, or drains it; repeatable',
      collect,
    )
    .addOption(
      new Option('--broker-type <type>', 'trunkline plans queues for its job store; kafka works on both')
        .choices(['kafka', 'trunkline'])
        .default('kafka'),
    )
    .action(lazyAction(async () => (await import('../plan/plan.js')).plan));
  program
    .command('apply')
    .description('create the missing topics and ACLs of a plan; changes and removes nothing')
    .argument('<file>', 'the output of "trunkline plan --output json"')
    .option('--principal <name>', "the application's principal; without it, only topics are created")
    .option('--optional', 'include the topics and ACLs for announcements, the journal and loss detection')
    .option('--dry-run', 'only list what is missing')
    .action(lazyAction(async () => (await import('../plan/apply.js')).apply));
}
