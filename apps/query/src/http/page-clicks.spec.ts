import { readFileSync } from 'node:fs';
import { createContext, runInContext } from 'node:vm';
import { expect, it } from '@jest/globals';
import { until } from '@trunkline/testing';

/** The part of a DOM element that the page's script uses. */
class Element {
  children: Element[] = [];
  textContent = '';
  disabled = false;
  #clicked: (() => void) | undefined;

  constructor(readonly name: string) {}

  append(...added: Element[]): void {
    this.children.push(...added);
  }

  replaceChildren(...all: Element[]): void {
    this.children = all;
  }

  addEventListener(_: string, run: () => void): void {
    this.#clicked = run;
  }

  remove(): void {}

  scrollIntoView(): void {}

  click(): void {
    if (!this.disabled) this.#clicked?.();
  }

  all(name: string): Element[] {
    return this.children.flatMap((child) => [...(child.name === name ? [child] : []), ...child.all(name)]);
  }
}

it('a double click runs the action once', async () => {
  const job = { id: '1', step: 'DONE', sql: 'SELECT 1', rows: 1, tookMs: 1, worker: '', caller: 'you', error: '' };
  const requested: string[] = [];
  const fetched = async (path: string): Promise<Response> => {
    requested.push(path);
    return new Response(path === '/queries' ? JSON.stringify([job]) : '[{"name":"one"}]\n[1]\n');
  };
  const elements = new Map<string, Element>();
  const getElementById = (id: string): Element => {
    const element = elements.get(id) ?? new Element(id);
    elements.set(id, element);
    return element;
  };
  const document = { getElementById, createElement: (name: string) => new Element(name), querySelectorAll: () => [] };
  const context = createContext({ document, fetch: fetched, setInterval: () => {}, TextDecoderStream });
  runInContext(readFileSync('apps/query/page/page.js', 'utf8'), context);
  const jobs = getElementById('jobs');
  const rows = await until('the job is shown', () => jobs.all('button')[0]);
  rows.click();
  rows.click();
  await until(
    'the rows are shown and the list is refreshed',
    () => requested.length >= 3 && jobs.all('table').length > 0,
  );
  expect(requested.filter((path) => path === '/queries/1/rows')).toHaveLength(1);
});
