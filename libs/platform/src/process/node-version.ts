/** The oldest supported Node version. It matches `engines` in each package.json. */
const OLDEST = { major: 20, minor: 19 };

/** Node 21 and the first releases of Node 22 lack `process.getBuiltinModule`, which 20.19 has. */
const OLDEST_AFTER_20 = { major: 22, minor: 3 };

/** Returns an error message if this Node version is not supported, and undefined if it is. */
export function nodeVersionFault(version: string = process.versions.node): string | undefined {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const needed = major <= OLDEST.major ? OLDEST : OLDEST_AFTER_20;
  if (major > needed.major || (major === needed.major && minor >= needed.minor)) return undefined;
  return `Node ${version} is too old: start the application with ${needed.major}.${needed.minor} or newer`;
}
