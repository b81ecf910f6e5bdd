// The usual Jest transform, with the mutant named by TRUNKLINE_MUTANT planted.
import { relative } from 'node:path';
import { LUA_MODULES, luaModule } from '../../../scripts/embed-lua.mjs';
import transform from '../../jest/transform.mjs';
import { MUTANTS } from '../mutants/index.mjs';
import { plant } from './plant.mjs';

const { changes } = MUTANTS.find(({ name }) => name === process.env.TRUNKLINE_MUTANT);

function plantIn(text, file) {
  const own = changes.filter((change) => change.file === file);
  return plant(text, file, own);
}

export default {
  createTransformer(config) {
    const inner = transform.createTransformer(config);
    const planted = (text, path, { config: { rootDir } }) => {
      const file = relative(rootDir, path);
      return LUA_MODULES.includes(file) ? luaModule(rootDir, file, plantIn) : plantIn(text, file);
    };
    return {
      canInstrument: inner.canInstrument,
      getCacheKey: (text, path, options) => inner.getCacheKey(planted(text, path, options), path, options),
      process: (text, path, options) => inner.process(planted(text, path, options), path, options),
      processAsync: (text, path, options) => inner.processAsync(planted(text, path, options), path, options),
    };
  },
};
