// The usual Jest transform, with the mutant named by TRUNKLINE_MUTANT planted.
import swc from '@swc/jest';
import { relative } from 'node:path';
import { MUTANTS } from '../mutants/index.mjs';
import { plant } from './plant.mjs';

const { changes } = MUTANTS.find(({ name }) => name === process.env.TRUNKLINE_MUTANT);

export default {
  createTransformer(config) {
    const inner = swc.createTransformer(config);
    const planted = (text, path, { config: { rootDir } }) => {
      const file = relative(rootDir, path);
      const own = changes.filter((change) => change.file === file);
      return own.length === 0 ? text : plant(text, file, own);
    };
    return {
      canInstrument: inner.canInstrument,
      getCacheKey: (text, path, options) => inner.getCacheKey(planted(text, path, options), path, options),
      process: (text, path, options) => inner.process(planted(text, path, options), path, options),
      processAsync: (text, path, options) => inner.processAsync(planted(text, path, options), path, options),
    };
  },
};
