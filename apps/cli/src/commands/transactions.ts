import { type Command, InvalidArgumentError, Option } from 'commander';
import { collect, duration, integer, lazyAction } from './run.js';

const load = () => import('../transactions/transactions.js');

/** Kafka's default `transaction.max.timeout.ms`: no regular transaction stays open for longer. */
const OLDER_THAN_MS = 900_000;

export function addTransactions(program: Command): void {
  const transactions = program.command('transactions').description('list, describe and abort transactions');
  transactions
    .command('list')
    .description('list the transactional IDs and their states')
    .option('--open', 'only those with an unfinished transaction')
    .action(lazyAction(async () => (await load()).list));
  transactions
    .command('describe <transactional-id>')
    .description('show the producer, state and partitions of a transaction')
    .action(lazyAction(async () => (await load()).describe));
  transactions
    .command('find-hanging')
    .description('find open transactions that no coordinator will end; they block read_committed consumers')
    .option(
      '-t, --topic <topic>',
      'only this topic; repeatable (default: all topics, including internal ones)',
      collect,
    )
    .addOption(
      new Option('--older-than <duration>', 'only those without a write for this long')
        .argParser(duration)
        .default(OLDER_THAN_MS, '15m'),
    )
    .action(lazyAction(async () => (await load()).findHanging));
  transactions
    .command('abort [transactional-id]')
    .description(
      'abort the transaction of an ID and fence its producer, or abort a hanging transaction in one partition',
    )
    .option('-t, --topic <topic>', 'the topic of a hanging transaction')
    .option('-p, --partition <number>', 'its partition', integer(0))
    .option('--start-offset <offset>', 'its first offset, as find-hanging shows it', offset)
    .action(lazyAction(async () => (await load()).abort));
}

function offset(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Expected an offset, such as 42.');
}
