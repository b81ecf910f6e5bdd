// test/integration/engines/migrations/bullmq-oracle.slow.spec.ts runs these scenarios.
import { readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { SCENARIOS } from './engines/migrations/bullmq-oracle/index.js';

const page = readFileSync('docs/migrating/bullmq.md', 'utf8');
const tables = page.slice(page.indexOf('## Adding jobs'));
const rows = [...tables.matchAll(/^\| (?!BullMQ \|)(.+?) \| (.+) \|$/gm)].map(([, row, advice]) => ({ row, advice }));

it("each row of the guide's BullMQ tables has one scenario", () => {
  expect(rows.map(({ row }) => row)).toEqual(SCENARIOS.map(({ row }) => row));
});

it('each difference that a scenario observes is stated in its row', () => {
  const unstated = SCENARIOS.flatMap(({ row, differs = {} }) => {
    const advice = rows.find((each) => each.row === row)?.advice ?? '';
    return Object.values(differs).flatMap(({ stated }) => (advice.includes(stated) ? [] : { row, stated }));
  });
  expect(unstated).toEqual([]);
});
