// The third-party code inside the `trunkline` package.
import { relative } from 'node:path';

/**
 * Libraries of the broker, S3 and the programs. They are bundled with their own dependencies, so that an app does not
 * install them. None of their classes or types may appear in the public API. The metrics of an app use the app's own
 * prom-client, which `@trunkline/nest` loads with `require`.
 */
export const BUNDLED_PACKAGES = [
  '@exodus/bytes',
  '@humanwhocodes/momoa',
  '@rgrove/parse-xml',
  'commander',
  'dot-properties',
  'escape-html',
  'jose',
  'leven',
  'node-forge',
  'pino',
  'prom-client',
  're2js',
];

const PACKAGE_FOLDER = /^(?:.*[\\/])?node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/;

/**
 * The folder of the installed package that contains a module, or undefined for a module of this repository.
 *
 * @param {string} moduleId
 * @returns {string | undefined}
 */
export function packageFolderOf(moduleId) {
  // Relative, because the checkout itself may lie in a node_modules folder.
  return PACKAGE_FOLDER.exec(relative('.', moduleId))?.[0];
}
