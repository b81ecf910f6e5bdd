export const SIMULATION_NAMES: readonly string[];
export function selectSimulations(names: readonly string[]): readonly string[];
