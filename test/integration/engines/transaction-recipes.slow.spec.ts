// test/package/sql-libraries.slow.spec.ts runs the same tests with Prisma, whose client must be generated.
import { resolve } from 'node:path';
import { describe } from '@jest/globals';
import { describeRecipe } from './transaction-recipes/index.js';

describe.each(['nestjs-cls-typeorm', 'typeorm-transactional'])('%s', (name) => {
  describeRecipe({ path: () => resolve(`test/examples/transactions/${name}.ts`), tablePrefix: 'trunkline_' });
});
