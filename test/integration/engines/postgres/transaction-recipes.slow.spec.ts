// test/package/sql-libraries.slow.spec.ts runs the same tests with Prisma, whose client must be generated.
import { resolve } from 'node:path';
import { describe } from '@jest/globals';
import { describeRecipe } from './transaction-recipes/index.js';

const pathOf = (name: string) => () => resolve(`test/examples/transactions/${name}.ts`);

describe.each(['nestjs-cls-typeorm', 'typeorm-transactional'])('%s', (name) => {
  describe.each(['typeOrmOutbox', 'postgresOutbox'])('with %s', (option) => {
    describeRecipe({ path: pathOf(name), usesFunctions: option === 'postgresOutbox', tablePrefix: 'trunkline_' });
  });
});

describe('mikro-orm', () => {
  describeRecipe({ path: pathOf('mikro-orm'), tablePrefix: 'trunkline.' });
});
