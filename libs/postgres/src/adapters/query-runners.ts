import { type OpenTransaction, enterTransaction } from './open-transactions.js';
import { wrapMethod } from './wrap-method.js';

interface QueryRunner {
  readonly isTransactionActive: boolean;
  readonly isReleased: boolean;
  readonly manager: unknown;
}

/** By runner, the last transaction that has finished starting. */
const started = new WeakMap<QueryRunner, OpenTransaction>();

/** Records the transactions of all TypeORM query runners of the same class as `sample`. `save()` uses one too. */
export function watchQueryRunners(sample: object): void {
  wrapMethod(sample, 'startTransaction', async (receiver, args, start) => {
    const runner = receiver as QueryRunner;
    if (runner.isTransactionActive) return await start(args); // A savepoint.
    const transaction: OpenTransaction = {
      isOpen: () => started.get(runner) === transaction && runner.isTransactionActive && !runner.isReleased,
    };
    started.delete(runner);
    enterTransaction(transaction);
    watchManager(runner);
    const result = await start(args);
    started.set(runner, transaction);
    return result;
  });
  wrapMethod(sample, 'query', (runner, args, query) => {
    noteUse(runner as QueryRunner);
    return query(args);
  });
}

/** The context of an async helper that starts a transaction does not reach its caller, who then uses the runner. */
function noteUse(runner: QueryRunner): void {
  const transaction = started.get(runner);
  if (transaction?.isOpen() === true) enterTransaction(transaction);
}

function watchManager(runner: QueryRunner): void {
  let { manager } = runner;
  Reflect.defineProperty(runner, 'manager', {
    get: (): unknown => {
      noteUse(runner);
      return manager;
    },
    set: (value: unknown) => {
      manager = value;
    },
  });
}
