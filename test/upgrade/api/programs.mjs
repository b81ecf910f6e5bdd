// Describes the commands and HTTP routes of a source tree: a map from each command or server to the items it accepts.
import { commandsOf } from './commands.mjs';
import { routesOf } from './routes.mjs';

const isRequirement = (item) => item.startsWith('requires ');

export async function programsOf(tree) {
  const [cli, broker] = [await tree.bundleCli(), await tree.bundleBroker()];
  return { ...(await commandsOf(cli, broker)), ...(await routesOf(tree, broker)) };
}

/** Compares two results of `programsOf`, and returns one line for each break. */
export function missingItems(released, current) {
  return Object.entries(released).flatMap(([name, before]) => {
    const after = current[name];
    if (after === undefined) return [`${name}: is missing`];
    const removed = before.filter((item) => !isRequirement(item) && !after.includes(item));
    const added = after.filter((item) => isRequirement(item) && !before.includes(item));
    return [
      ...removed.map((item) => `${name}: no longer accepts ${item}`),
      ...added.map((item) => `${name}: now ${item}`),
    ];
  });
}
