/** Applies `changes` to the text of `file`. Throws unless the text to replace occurs exactly once. */
export function plant(text, file, changes) {
  let changed = text;
  for (const { find, replace } of changes) {
    const matches = changed.split(find).length - 1;
    if (matches !== 1) throw new Error(`expected one match in ${file}, found ${matches}: ${find}`);
    changed = changed.replace(find, () => replace);
  }
  return changed;
}
