import { join } from 'node:path';
import { type TextFileError, readTextFileSync } from '@trunkline/platform';
import { Eta, type EtaConfig } from 'eta';

/** A template cannot be read, compiled or rendered. The message names the file and the cause. */
export class TemplateError extends Error {
  constructor(
    path: string,
    reason: string,
    /** Whether other data might render without the error. */
    readonly dependsOnData = false,
  ) {
    super(`the template ${path} is invalid: ${reason}`);
  }
}

type Plugin = EtaConfig['plugins'][number];

/** Makes each `<%= … %>` and `<%~ … %>` pass its source text and its file to {@link requireValue}. */
const NAME_EXPRESSIONS: Plugin = {
  processAST: (nodes: (string | { t: string; val: string })[]) =>
    nodes.map((node) => {
      if (typeof node === 'string' || (node.t !== 'i' && node.t !== 'r')) return node;
      const expression = node.val.replace(/[\s;]+$/, '');
      return { ...node, val: `(${expression}\n), ${JSON.stringify(expression)}, options.filepath` };
    }),
};

/** Creates an Eta that reads files through the text reader and fails instead of printing "undefined". */
export function templateEngine(folder: string, autoEscape: boolean, plugins: readonly Plugin[] = []): Eta {
  const eta = new Eta({
    views: folder,
    cache: true,
    autoEscape,
    autoFilter: true,
    filterFunction: requireValue,
    plugins: [...plugins, NAME_EXPRESSIONS],
  });
  eta.readFile = readTemplate;
  rejectEmptyLayouts(eta, folder);
  return eta;
}

/** Eta renders a layout by calling `render` again with the content as `body`. A layout's partials inherit that. */
function rejectEmptyLayouts(eta: Eta, folder: string): void {
  const render = eta.render.bind(eta);
  let inherited: string | undefined;
  eta.render = (template, data, options) => {
    const outer = inherited;
    const { body } = data as { body?: string };
    inherited = body;
    try {
      const output = render(template, data, options);
      if (body === outer || output.trim() !== '') return output;
      throw new TemplateError(
        join(folder, String(template)),
        'the layout is empty; print the content with <%~ it.body %>',
      );
    } finally {
      inherited = outer;
    }
  };
}

function readTemplate(path: string): string {
  try {
    return readTextFileSync(path);
  } catch (error) {
    const { line, reason } = error as TextFileError;
    throw new TemplateError(path, line === undefined ? reason : `line ${line}: ${reason}`);
  }
}

function requireValue(value: unknown, expression = '', path = ''): string {
  const text = String(value);
  if (value !== undefined) return text;
  const reason = `${expression} is undefined; check its spelling, or write ${expression} ?? '' if it is optional`;
  // A plain property, such as it.name or line.product, is missing whatever the data is.
  throw new TemplateError(path, reason, !/^\w+\.\w+$/.test(expression));
}
