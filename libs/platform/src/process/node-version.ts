/** The oldest supported Node version. It matches `engines` in each package.json. */
const OLDEST_MAJOR = 26;

/** Returns an error message if this Node version is not supported, and undefined if it is. */
export function nodeVersionFault(version: string = process.versions.node): string | undefined {
  if (Number.parseInt(version) >= OLDEST_MAJOR) return undefined;
  return `Node ${version} is too old: start the application with ${OLDEST_MAJOR} or newer`;
}
