// Makes a React component of each imported `@iconify-json/lucide/NAME`. That package has all icons in one file, where
// lucide-react installs five thousand. Iconify's own component uses innerHTML, which the page's policy forbids.
import { icons as set } from '@iconify-json/lucide';

const IMPORTED = /^@iconify-json\/lucide\/([a-z0-9-]+)$/;
const RESOLVED = /^virtual:icon-(.*)\.jsx$/;

/** @type {import('vite').Plugin} */
export const iconPlugin = {
  name: 'icons',
  enforce: 'pre',
  resolveId: { filter: { id: IMPORTED }, handler: (id) => id.replace(IMPORTED, 'virtual:icon-$1.jsx') },
  load: { filter: { id: RESOLVED }, handler: (id) => componentOf(id.replace(RESOLVED, '$1')) },
};

/** @param {string} name @returns {string} */
function componentOf(name) {
  if (!Object.hasOwn(set.icons, name)) throw new Error(`Lucide has no icon named ${name}`);
  const shapes = set.icons[name].body.replaceAll(
    / ([a-z]+)-([a-z])(?=[a-z]+=)/g,
    (_, head, letter) => ` ${head}${letter.toUpperCase()}`,
  );
  return `export default ({ className = '', ...props }) => (
    <svg viewBox="0 0 ${set.width} ${set.height}" className={'lucide ' + className}
      aria-hidden={props['aria-label'] === undefined} {...props}>${shapes}</svg>
  );`;
}
