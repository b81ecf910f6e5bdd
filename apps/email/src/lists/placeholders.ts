/** `{{column}}`, or `{{column|default}}`. */
const PLACEHOLDER = /\{\{([^{}|]+)(?:\|([^{}]*))?\}\}/g;
/** A name with an opening or a closing brace, such as `{name}`, `{{name}` or `name}}`. */
const NEAR_MISS = /\{{1,3}(\s{0,9}\p{L}[\p{L}\d _-]{0,60})(?:\|[^{}\n]{0,60})?\}{0,3}|(\p{L}{1,60})\}\}/gu;

export interface Placeholder {
  readonly name: string;
  readonly hasDefault: boolean;
}

/** `First name`, `first_name` and `FirstName` are the same column. */
export function columnKey(name: string): string {
  return name
    .normalize()
    .toLowerCase()
    .replaceAll(/[\s_-]/g, '');
}

export function placeholdersOf(text: string): Placeholder[] {
  return Array.from(text.matchAll(PLACEHOLDER), ([, name = '', fallback]) => ({
    name: name.trim(),
    hasDefault: fallback !== undefined,
  }));
}

/** Finds what looks like a placeholder with missing braces. `written` is how the text spells it. */
export function nearMissesOf(text: string): { readonly name: string; readonly written: string }[] {
  const matches = text.replaceAll(PLACEHOLDER, '\0').matchAll(NEAR_MISS);
  return Array.from(matches, ([written, opened, closed = '']) => ({ name: (opened ?? closed).trim(), written }));
}

/** Replaces the placeholders in one pass, so a value that looks like a placeholder stays as it is. */
export function personalize(text: string, fields: Readonly<Record<string, string>>): string {
  return text.replaceAll(
    PLACEHOLDER,
    (_, name: string, fallback: string = '') => fields[columnKey(name)] || fallback.trim(),
  );
}
