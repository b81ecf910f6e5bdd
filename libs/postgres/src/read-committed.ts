import { driverError, sqlState } from './database-errors.js';
import type { Sql, Transaction } from './sql.js';

/** The SQLSTATE of a change of the isolation level after the transaction's first query. */
const ACTIVE_SQL_TRANSACTION = '25001';

/** It must be the first statement, unless the transaction has that level already. */
export async function setReadCommitted(sql: Sql): Promise<void> {
  await sql.query('SET TRANSACTION ISOLATION LEVEL READ COMMITTED', []);
}

/** Whether {@link setReadCommitted} failed because the application's `transaction` function had run a query. */
export function isLevelFixed(reason: unknown): boolean {
  const state = sqlState(reason);
  // Prisma's native engine has the SQLSTATE only in its message.
  return (state ?? driverError(reason).message).includes(ACTIVE_SQL_TRANSACTION);
}

/** Lowers each transaction to READ COMMITTED. If that is impossible, it calls `onFixed` once and keeps their level. */
export function readCommitted(transaction: Transaction, onFixed?: () => void): Transaction {
  let isFixed = false;
  return async (run) => {
    if (isFixed) return await transaction(run);
    try {
      return await transaction((sql) => setReadCommitted(sql).then(() => run(sql)));
    } catch (reason) {
      if (!isLevelFixed(reason)) throw reason;
      if (!isFixed) onFixed?.();
      isFixed = true;
      return await transaction(run);
    }
  };
}
