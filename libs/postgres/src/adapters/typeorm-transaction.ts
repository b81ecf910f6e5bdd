import { TRANSACTION_ID } from '../snapshot.js';
import { type Sql, rowsOf } from '../sql.js';

interface RunnerOrManager {
  readonly isTransactionActive?: unknown;
  readonly queryRunner?: RunnerOrManager;
}

/**
 * The id of the open transaction of a TypeORM manager or query runner. Undefined for any other `sql`. TypeORM accepts a
 * statement while its ROLLBACK is in flight, and that statement then commits by itself. So a write must check this id.
 */
export async function typeOrmTransactionId(sql: Sql): Promise<string | undefined> {
  const given = sql as RunnerOrManager;
  if ((given.queryRunner ?? given).isTransactionActive !== true) return undefined;
  const [row] = await rowsOf(sql, `SELECT ${TRANSACTION_ID} AS id`, []);
  return String(row?.['id']);
}
