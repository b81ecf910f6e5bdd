import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { dirname, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { HttpError } from '../core/route.js';

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};
const ASSET_PATH = /^\/assets\/\w[\w.-]*$/;

interface Asset {
  readonly plain: Buffer;
  readonly compressed: Buffer;
}

/** The built page is `dist/console-page` in the package, and `apps/console/dist` in the repository. */
function findPageDirectory(): string {
  const here = dirname(fileURLToPath(import.meta.url));
  // The bundler puts this code either into an entry or into a chunk, one level deeper.
  const candidates = ['../console-page', '../../../../apps/console/dist'].flatMap((path) => [path, `../${path}`]);
  const found = candidates.map((path) => join(here, path)).find((path) => existsSync(join(path, 'index.html')));
  if (found !== undefined) return found;
  throw new HttpError(500, "The console's page was not found. In a bundled app, set the pageDirectory option.");
}

/** Serves the built page: its assets, and its HTML for every other path. */
export class PageFiles {
  readonly #assets = new Map<string, Asset>();

  constructor(private directory?: string) {}

  /** @param mountPath The path before `path` in the request's URL. */
  async send(request: IncomingMessage, response: ServerResponse, mountPath: string, path: string): Promise<void> {
    const directory = (this.directory ??= findPageDirectory());
    if (!path.startsWith('/assets/')) {
      // Relative links also work behind a proxy that adds a prefix.
      const root =
        path === ''
          ? `./${encodeURIComponent(mountPath.split('/').at(-1)!)}/`
          : `./${'../'.repeat(path.split('/').length - 2)}`;
      const html = await readFile(join(directory, 'index.html'), 'utf8');
      response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' });
      response.end(html.replaceAll('"./assets/', `"${root}assets/`));
      return;
    }
    const { plain, compressed } = this.#asset(directory, path);
    const isCompressed = /\bgzip\b(?!;q=0(?![.\d]))/.test(String(request.headers['accept-encoding']));
    const body = isCompressed ? compressed : plain;
    response.writeHead(200, {
      'content-type': CONTENT_TYPES[extname(path)] ?? 'application/octet-stream',
      'content-length': body.length,
      'cache-control': 'private, max-age=31536000, immutable', // The name contains a hash of the content.
      vary: 'accept-encoding',
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    });
    response.end(body);
  }

  /**
   * Each file is read and compressed once, in a few milliseconds. The asynchronous calls take dozens of event-loop ticks,
   * and each of them would wait for the checks that start with the first page.
   */
  #asset(directory: string, path: string): Asset {
    return this.#assets.getOrInsertComputed(path, () => {
      if (!ASSET_PATH.test(path) || !existsSync(join(directory, path))) throw new HttpError(404, 'No such file.');
      const plain = readFileSync(join(directory, path));
      return { plain, compressed: gzipSync(plain, { level: 4 }) };
    });
  }
}
