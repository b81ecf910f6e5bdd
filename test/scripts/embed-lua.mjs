// Copies the Lua files of the Redis job store into a module, so that the engine needs no files at run time, also inside
// an application's bundle. Run it after editing one. With --check it only reports whether the module is up to date.
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';

const folder = new URL('../../libs/engine-redis/src/jobs/', import.meta.url);
const target = new URL('lua.generated.ts', folder);

/** Drops comments and indentation. */
function compact(lua) {
  const lines = lua.split('\n').map((line) => line.replace(/(^|\s)--(\s.*)?$/, '').trim());
  return lines.filter((line) => line !== '').join('\n');
}

function constant(name, subfolder) {
  const files = readdirSync(new URL(subfolder, folder)).filter((file) => file.endsWith('.lua'));
  const entries = files.toSorted().map((file) => {
    const lua = compact(readFileSync(new URL(subfolder + file, folder), 'utf8'));
    return `  '${file.slice(0, -'.lua'.length)}': ${JSON.stringify(lua)},\n`;
  });
  return `\nexport const ${name} = {\n${entries.join('')}};\n`;
}

const source =
  '// Generated from the folder lua by `node test/scripts/embed-lua.mjs`. Do not edit.\n' +
  constant('LIBRARIES', 'lua/lib/') +
  constant('BODIES', 'lua/scripts/');

if (!process.argv.includes('--check')) writeFileSync(target, source);
else if (!existsSync(target) || readFileSync(target, 'utf8') !== source) {
  console.error('lua.generated.ts is out of date; run node test/scripts/embed-lua.mjs');
  process.exit(1);
}
