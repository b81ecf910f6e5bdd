// The license notices of bundled code. The bundlers remove comments, so these are its only notices.
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { packageFolderOf } from './third-party.mjs';

export const NOTICES_FILE = 'THIRD-PARTY-LICENSES.md';

const LICENSE_FILE = /^(licen[cs]e|copying|notice)/i;
/** A package need not have the text of these: the first two require no notice, and our own LICENSE has the third. */
const TEXT_OPTIONAL = ['Unlicense', 'CC0-1.0', 'Apache-2.0'];
/** Packages without a license file, and a package of the same repository that has it. @type {Record<string, string>} */
const LICENSE_SOURCES = { 'react-compiler-runtime': 'react' };
/** Packages whose published files already contain other packages. @type {Record<string, string[]>} */
const PREBUNDLED = { '@dagrejs/dagre': ['@dagrejs/graphlib'] };

/**
 * A Markdown page with the license texts of the packages in these chunks.
 *
 * @param {string} scope A sentence that says where the code is.
 * @param {readonly { moduleIds: readonly string[] }[]} chunks
 * @returns {string}
 * @throws {Error} If a package lacks its license text.
 */
export function licenseNotices(scope, chunks) {
  const imported = new Set(chunks.flatMap(({ moduleIds }) => moduleIds).flatMap((id) => packageFolderOf(id) ?? []));
  const prebundled = [...imported].flatMap((folder) => PREBUNDLED[manifestOf(folder).name] ?? []);
  const folders = new Set([...imported, ...prebundled.map((name) => join('node_modules', name))]);
  return `${['# Third-party licenses', scope, ...[...folders].map(noticeOf).toSorted()].join('\n\n')}\n`;
}

/** @param {string} folder @returns {string} */
function noticeOf(folder) {
  const { name, version, license } = manifestOf(folder);
  const source = name in LICENSE_SOURCES ? join('node_modules', LICENSE_SOURCES[name]) : folder;
  const files = readdirSync(source).filter((file) => LICENSE_FILE.test(file));
  if (files.length === 0 && !TEXT_OPTIONAL.includes(license)) {
    throw new Error(`${name} is bundled, but ${source} has no license file to ship with it`);
  }
  const texts = files.map((file) => `~~~~text\n${readFileSync(join(source, file), 'utf8').trim()}\n~~~~`);
  return [`## ${name} ${version}`, ...(license ? [`License: ${license}`] : []), ...texts].join('\n\n');
}

/** @param {string} folder @returns {{ name: string, version: string, license?: string }} */
function manifestOf(folder) {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
}
