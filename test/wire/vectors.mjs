// `npm run wire:vectors -- DIR` uses the built libs to decode and encode every vector in a folder that is laid out like
// test/wire/golden. It prints the differences and then `N of N vectors equal`. The exit code is 0 only
// if all vectors are equal.
import { existsSync, statSync } from 'node:fs';
import { checkFolder } from './vectors/folder.mjs';

const DIFFERENCES_SHOWN_MAX = 200;

async function main() {
  const folder = process.argv[2];
  if (folder === undefined) return stop('usage: npm run wire:vectors -- DIR');
  if (!existsSync(folder) || !statSync(folder).isDirectory()) return stop(`${folder} is not a folder`);
  const [protocol, kernel, records, varints, platform] = await Promise.all([
    import('@trunkline/kafka-protocol'),
    import('@trunkline/kernel'),
    import('@trunkline/kafka-records'),
    import('../../libs/kafka-records/dist/varint.js'),
    import('@trunkline/platform'),
  ]);
  const { count, differing, notes } = checkFolder(folder, { protocol, kernel, records, varints, platform });
  for (const { file, line, why } of differing.slice(0, DIFFERENCES_SHOWN_MAX)) console.log(`${file}:${line} ${why}`);
  if (differing.length > DIFFERENCES_SHOWN_MAX) console.log(`and ${differing.length - DIFFERENCES_SHOWN_MAX} more`);
  for (const note of notes) console.log(note);
  console.log(`${count - differing.length} of ${count} vectors equal`);
  process.exitCode = differing.length === 0 && count > 0 ? 0 : 1;
}

function stop(why) {
  console.error(why);
  process.exitCode = 2;
}

await main();
