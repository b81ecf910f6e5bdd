import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { whyNoProgram } from '../../../../examples/other-brokers.js';
import { type Recipe, useDatabase } from './database.js';
import { testKills } from './kills.js';
import { testSends } from './sends.js';

/** The tests that every recipe for the `outbox` option must pass. */
export function describeRecipe(recipe: Recipe): void {
  const noPostgres = whyLeftOut('postgresql');
  describeUnless(noPostgres, 'on PostgreSQL', () => {
    const database = useDatabase(recipe, { isPooled: false });
    testSends(recipe, database);
    testKills(recipe, database, 'broker');
  });
  describeUnless(noPostgres ?? whyNoProgram('pgbouncer') ?? whyLeftOut('redis-server'), 'behind PgBouncer', () => {
    const database = useDatabase(recipe, { isPooled: true });
    testSends(recipe, database);
    testKills(recipe, database, 'redis');
  });
}
