import { systemCode } from './error.js';

const NOT_FOUND: ReadonlySet<unknown> = new Set(['MODULE_NOT_FOUND', 'ERR_MODULE_NOT_FOUND']);

/**
 * Adds the install command to the error of a failed `require` or `import` of the optional peer dependency `name`.
 * Returns `reason` unchanged if it is about anything else.
 *
 * Call it in the `catch` of a `try` that contains the `require`: only then do bundlers accept a missing package.
 *
 * @param feature What needs the package, as the user wrote it: `proto()`.
 */
export function explainMissingPeer(name: string, feature: string, reason: unknown): unknown {
  const code = systemCode(reason);
  if (!NOT_FOUND.has(code)) return reason;
  // The first quoted name is the missing one. It may be a dependency of the peer, which has a different fix.
  const missing = /'([^']+)'/.exec(String(reason))?.[1];
  if (missing !== name && missing?.startsWith(`${name}/`) !== true) return reason;
  const message = `${feature} needs the package "${name}", which is not installed. Install it with: npm install ${name}`;
  return Object.assign(new Error(message, { cause: reason }), { code });
}
