import escapeHtml from 'escape-html';

/** A string that is already HTML. */
export class Markup {
  constructor(readonly text: string) {}
}

type Interpolation = Markup | string | number | readonly Interpolation[];

/** A template tag for HTML. It escapes strings, and inserts `Markup` and arrays of it unchanged. */
export function markup(strings: TemplateStringsArray, ...values: readonly Interpolation[]): Markup {
  return new Markup(strings.reduce((html, piece, index) => html + render(values[index - 1] ?? '') + piece));
}

function render(value: Interpolation): string {
  if (value instanceof Markup) return value.text;
  if (typeof value === 'string') return escapeHtml(value);
  return typeof value === 'number' ? String(value) : value.map(render).join('');
}
