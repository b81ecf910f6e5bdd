// The third-party code inside the `trunkline` package, and its license notices.
import { readFileSync, readdirSync } from 'node:fs';
import { join, relative } from 'node:path';

/**
 * Libraries of the broker, S3 and the programs. They are bundled with their own dependencies, so that an app does not
 * install them. None of their classes or types may appear in the public API. The metrics of an app use the app's own
 * prom-client, which `@trunkline/nest` loads with `require`.
 */
export const BUNDLED_PACKAGES = [
  '@rgrove/parse-xml',
  'commander',
  'jose',
  'node-forge',
  'pino',
  'prom-client',
  're2js',
];

const PACKAGE_FOLDER = /^(?:.*[\\/])?node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/;
const NOTICE_FILE = /^(licen[cs]e|copying|notice)/i;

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

/**
 * A Markdown page with the license texts of the packages that these modules belong to. The bundler removes comments, so
 * this page is their only notice.
 *
 * @param {readonly string[]} moduleIds
 * @returns {string}
 */
export function licenseNotices(moduleIds) {
  const folders = new Set(moduleIds.flatMap((id) => packageFolderOf(id) ?? []));
  const introduction = `# Third-party licenses

The \`esm\` and \`cjs\` folders contain code of these packages. \`console-page\` has its own list.`;
  return `${[introduction, ...[...folders].map(noticeOf).toSorted()].join('\n\n')}\n`;
}

/** @param {string} folder @returns {string} */
function noticeOf(folder) {
  const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const files = readdirSync(folder).filter((file) => NOTICE_FILE.test(file));
  if (files.length === 0) throw new Error(`${name} is bundled, but ${folder} has no license file to ship with it`);
  const texts = files.map((file) => `~~~~text\n${readFileSync(join(folder, file), 'utf8').trim()}\n~~~~`);
  return [`## ${name} ${version}`, ...texts].join('\n\n');
}
