export const DATA_DIR_VARIABLE = 'TRUNKLINE_DATA_DIR';

/** The data directory that the environment names. An empty variable counts as unset. */
export function dataDirFromEnvironment(environment: NodeJS.ProcessEnv): string | undefined {
  const value = environment[DATA_DIR_VARIABLE]?.trim();
  return value === '' ? undefined : value;
}
