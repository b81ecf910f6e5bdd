// A module named `*.precomputed.ts` exports strings that take long to compute and never vary. The bundles contain only
// those strings. Tests that run the sources compute them on import.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

const PRINT_EXPORTS = 'JSON.stringify(require(process.argv[1]))';
/** @type {Map<string, Promise<string>>} */
const modules = new Map();

/** @type {import('rolldown').Plugin} */
export const precomputedModules = {
  name: 'precomputed modules',
  load: {
    filter: { id: /[\\/]dist[\\/].*\.precomputed\.js$/ },
    handler: (file) => modules.getOrInsertComputed(file, evaluate),
  },
};

/**
 * Runs a compiled module in another process, whose condition selects the libs' modules: their bundles may not exist yet.
 *
 * @param {string} file
 * @returns {Promise<string>} A module with the same exports, as literals.
 */
async function evaluate(file) {
  const args = ['--conditions=trunkline-modules', '--print', PRINT_EXPORTS, file];
  const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: Infinity });
  const exports = Object.entries(JSON.parse(stdout));
  return exports.map(([name, value]) => `export const ${name} = ${JSON.stringify(value)};\n`).join('');
}
