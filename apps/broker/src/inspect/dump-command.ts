import { isUtf8 } from 'node:buffer';
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigFault, loadInspection } from '@trunkline/broker';
import { asError } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { Command, InvalidArgumentError } from 'commander';
import { linePrinter } from './output.js';
import { readOnlyDisk } from './read-only-disk.js';

const HELP = `
Prints one JSON object per line, and writes nothing. Bytes that are not UTF-8 appear as {"base64": ...}.
Metadata records are decoded, without passwords and credentials. Exits with code 1 if a batch is invalid.`;

const BATCH_FILE = /\.(log|checkpoint)$/;

/** Parses and runs `dump-log …`. */
export async function runDumpCommand(args: readonly string[]): Promise<void> {
  const program = new Command('trunkline-broker');
  program
    .command('dump-log')
    .description('print the batches and records of a log')
    .argument('<paths...>', 'partition directories, .log segments or .checkpoint snapshots')
    .option('--records', 'also print the key, value and headers of each record', false)
    .option('--from-offset <N>', 'skip earlier offsets', parseOffset, 0)
    .addHelpText('after', HELP)
    .action(async (paths: readonly string[], options: { readonly records: boolean; readonly fromOffset: number }) => {
      const { dumpFile } = await loadInspection();
      const print = linePrinter();
      const dumpOptions = { ...options, disk: readOnlyDisk, sleep, crc32c, compression };
      for (const path of paths.flatMap(filesOf)) {
        try {
          for await (const entry of dumpFile(path, dumpOptions)) {
            if (entry.type === 'error') process.exitCode = 1;
            await print(JSON.stringify(entry, toJson));
          }
        } catch (error) {
          // A running broker may have removed the segment since it was listed.
          if (Reflect.get(asError(error), 'code') !== 'ENOENT') throw error;
        }
      }
    });
  await program.parseAsync([...args], { from: 'user' });
}

function parseOffset(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError('It must be a non-negative integer.');
  return Number(text);
}

/** Returns real paths, because a metadata log is recognized by the name of its directory. */
function filesOf(path: string): readonly string[] {
  let files: readonly string[];
  try {
    const real = realpathSync(path);
    files = statSync(real).isDirectory() ? readdirSync(real).map((name) => join(real, name)) : [real];
  } catch (error) {
    throw new ConfigFault('paths', `cannot read ${path}: ${asError(error).message}`);
  }
  const logs = files.filter((file) => BATCH_FILE.test(file));
  if (logs.length > 0) return logs.toSorted();
  throw new ConfigFault('paths', `${path} is not a partition directory, a .log segment or a .checkpoint snapshot`);
}

/** Reads the value from its holder, because `Buffer.toJSON` has already converted the argument. */
function toJson(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  const original = this[key];
  if (typeof original === 'bigint') return String(original);
  if (original instanceof Map) return Object.fromEntries(original);
  if (!(original instanceof Uint8Array)) return value;
  const bytes = Buffer.from(original.buffer, original.byteOffset, original.byteLength);
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') };
}
