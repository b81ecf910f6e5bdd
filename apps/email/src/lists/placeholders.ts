/** `{{column}}`, or `{{column|default}}`. */
const PLACEHOLDER = /\{\{([^{}|]+)(?:\|([^{}]*))?\}\}/g;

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

/** Replaces the placeholders in one pass, so a value that looks like a placeholder stays as it is. */
export function personalize(text: string, fields: Readonly<Record<string, string>>): string {
  return text.replaceAll(
    PLACEHOLDER,
    (_, name: string, fallback: string = '') => fields[columnKey(name)] || fallback.trim(),
  );
}
