import { Parser } from '@asyncapi/parser';

/**
 * The official parser. It would read the files and URLs that references name, so such a document is rejected first.
 * Its telemetry is an install script, which test/.npmrc turns off.
 */
export async function parse(document: unknown): ReturnType<Parser['parse']> {
  const text = JSON.stringify(document);
  const outside = /"\$ref":"[^#][^"]*"/.exec(text);
  if (outside !== null) throw new Error(`${outside[0]} leads outside the document`);
  return await new Parser().parse(text);
}

export async function parserErrors(document: unknown): Promise<string[]> {
  const { diagnostics } = await parse(document);
  return diagnostics
    .filter(({ severity }) => severity === 0)
    .map(({ path, message }) => `${path.join('/')}: ${message}`);
}
