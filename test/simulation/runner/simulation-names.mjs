/** The same names as in `../simulations.ts`. A spec checks that they match. */
export const SIMULATION_NAMES = ['broker', 'raft', 'partitions', 'cluster', 'system', 'jobs', 'calls'];

/** The default number of seeds. A seed of these three is expensive, and reaches most of its situations. */
export const defaultRuns = (simulation) => ({ cluster: 70, jobs: 15, calls: 24 })[simulation] ?? 100;

/** Returns the named simulations, or all if none is named. Exits the process if a name is unknown. */
export function selectSimulations(names) {
  const unknown = names.filter((name) => !SIMULATION_NAMES.includes(name));
  if (unknown.length > 0) {
    console.error(`unknown simulation ${unknown.join(', ')}; choose from ${SIMULATION_NAMES.join(', ')}`);
    process.exit(2);
  }
  return names.length === 0 ? SIMULATION_NAMES : names;
}
