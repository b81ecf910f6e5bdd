import { readFileSync } from 'node:fs';
import type { Project } from './project.js';

/** A page of the manual that a test follows in a generated project. */
export class Guide {
  readonly text: string;
  /** The code blocks, each with the file that the paragraph before it names. */
  readonly #blocks: readonly { language?: string; code: string; path: string }[];

  constructor(name: string) {
    this.text = readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8');
    this.#blocks = [...this.text.matchAll(/^(.+)\n\n```(\w+)\n([^]*?)^```/gm)].map(
      ([, text = '', language, code = '']) => ({
        language,
        code,
        path: /`((?:src|test|apps|libs)\/[^`]+)`/.exec(text)?.[1] ?? '',
      }),
    );
  }

  /** The page's shell commands that start with `prefix`. */
  commands(prefix: string): string[] {
    const lines = this.#blocks.filter(({ language }) => language === 'sh').flatMap(({ code }) => code.split('\n'));
    const found = lines.filter((line) => line.startsWith(prefix));
    if (found.length === 0) throw new Error(`the page has no command that starts with "${prefix}"`);
    return found;
  }

  /** The whole files that the page starts with: its TypeScript blocks before the first that names no file. */
  firstFiles(): { path: string; code: string }[] {
    const blocks = this.#blocks.filter(({ language }) => language === 'ts');
    const end = blocks.findIndex(({ path }) => path === '');
    if (end === 0 || blocks.length === 0) throw new Error("the page's first example is not a whole file");
    return end === -1 ? blocks : blocks.slice(0, end);
  }

  /** Creates and edits the files as the page says. */
  async writeFiles(project: Project): Promise<void> {
    for (const { language, code, path } of this.#blocks) {
      if (language === 'ts') project.write(path, code);
      if (language === 'diff') project.write(path, code.split('\n\n').reduce(withAddedLines, project.read(path)));
    }
    if (JSON.parse(project.read('package.json')).type !== 'module')
      await project.run('sh', '-c', this.commands('perl')[0]!);
  }
}

/** A hunk has one unchanged line, before or after its added lines. */
function withAddedLines(source: string, hunk: string): string {
  const lines = hunk.trimEnd().split('\n');
  const anchor = lines.find((line) => !line.startsWith('+'))!.slice(1);
  if (!source.includes(anchor)) throw new Error(`the generated file has no line "${anchor}":\n${source}`);
  return source.replace(anchor, () => lines.map((line) => line.slice(1)).join('\n'));
}
