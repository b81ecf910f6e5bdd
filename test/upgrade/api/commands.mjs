import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

const PRELOAD = new URL('print-commands.mjs', import.meta.url).href;

async function describe(script, ...args) {
  const { stdout } = await promisify(execFile)(process.execPath, ['--import', PRELOAD, script, ...args, '--help']);
  return JSON.parse(stdout);
}

/** The commands of the two bundled programs, with their arguments and flags. */
export async function commandsOf(cli, broker) {
  const [cliCommands, brokerCommands] = await Promise.all([describe(cli), describe(broker)]);
  // The broker's help lists its commands, but each is defined only when it runs.
  const names = Object.keys(brokerCommands).flatMap((command) => command.split(' ').slice(1, 2));
  const details = await Promise.all(
    names.map(async (name) => {
      const commands = Object.entries(await describe(broker, name));
      return commands.filter(([command]) => command.split(' ')[1] === name);
    }),
  );
  return { ...cliCommands, ...brokerCommands, ...Object.fromEntries(details.flat()) };
}
