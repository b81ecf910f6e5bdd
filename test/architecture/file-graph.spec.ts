import { expect, it } from '@jest/globals';
import { importCycles, upwardBusImports } from './file-graph.js';
import { readSourceTree } from './source-tree.js';

const tree = readSourceTree();

it('source files have no import cycles', () => {
  expect(importCycles(tree)).toEqual([]);
});

it('the folders of the bus import only downward', () => {
  expect(upwardBusImports(tree)).toEqual([]);
});

it('a type-only cycle and an upward import are detected', () => {
  const faulty = new Map([
    ['libs/bus/src/core/a.ts', "import type { B } from '../send/b.js';"],
    ['libs/bus/src/send/b.ts', "import { a } from '../core/a.js';"],
  ]);
  expect(importCycles(faulty)).toEqual(['libs/bus/src/core/a.ts -> libs/bus/src/send/b.ts -> libs/bus/src/core/a.ts']);
  expect(upwardBusImports(faulty)).toEqual(['libs/bus/src/core/a.ts -> libs/bus/src/send/b.ts']);
});
