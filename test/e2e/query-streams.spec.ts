import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type QueryService, QueryServices, ROWS } from './query-services.js';

/** Allows for a busy machine. */
const TIMEOUT_MS = 90_000;
/** A caller that waited longer would assume that the request hangs. */
const MAX_DETECTION_MS = 20_000;

let queries: QueryServices;
beforeAll(async () => {
  queries = await QueryServices.start();
}, 2 * TIMEOUT_MS);
afterAll(() => queries?.close());

/** A streamed response that the test reads chunk by chunk. */
class StreamReader {
  text = '';
  readonly #controller = new AbortController();
  readonly #chunks: Promise<AsyncIterator<Uint8Array>>;

  constructor({ url }: QueryService, sql: string) {
    const response = fetch(`${url}/query?sql=${encodeURIComponent(sql)}&stream=true`, {
      signal: this.#controller.signal,
    });
    this.#chunks = response.then(({ body }) => body![Symbol.asyncIterator]());
  }

  /**
   * Reads the next chunk. Resolves with false at the end of the response, and with `cut off` if the connection breaks.
   */
  async more(): Promise<boolean | 'cut off'> {
    try {
      const { done, value } = await (await this.#chunks).next();
      if (done === true) return false;
      this.text += Buffer.from(value).toString();
      return true;
    } catch {
      return 'cut off';
    }
  }

  stop(): void {
    this.#controller.abort();
  }
}

const openStreamCount = async ({ url }: QueryService): Promise<number> =>
  ((await (await fetch(`${url}/health/ready`)).json()) as { openStreams: number }).openStreams;

/** Opens a stream for which `gateway` is the caller and `responder` runs the query. */
async function openStream(gateway: QueryService, responder: QueryService, sql: string): Promise<StreamReader> {
  return await until(
    'the other process handles the request',
    async () => {
      const reader = new StreamReader(gateway, sql);
      expect(await reader.more()).toBe(true);
      if ((await openStreamCount(responder)) === 1) return reader;
      reader.stop();
      await until('no stream is open', async () => (await openStreamCount(gateway)) === 0);
      return undefined;
    },
    TIMEOUT_MS,
  );
}

it(
  'fails a stream promptly when its responder is killed, and completes the next one',
  async () => {
    const [gateway, responder] = queries.all;
    const all = 'SELECT * FROM orders';
    const reader = await openStream(gateway, responder, all);
    await responder.process.kill();
    const killedMs = performance.now();
    let more: boolean | 'cut off' = true;
    while (more === true) more = await reader.more();
    const tookMs = Math.round(performance.now() - killedMs);
    expect(more).toBe('cut off');
    const last = reader.text.trimEnd().split('\n').at(-1)!;
    expect(JSON.parse(last)).toEqual({
      error: expect.stringMatching(/^STREAM_BROKEN: query\.rows: .*retry the request$/),
    });
    expect(tookMs).toBeLessThan(MAX_DETECTION_MS);

    const again = new StreamReader(gateway, all);
    while ((more = await again.more()) === true);
    expect(more).toBe(false);
    expect(again.text.trimEnd().split('\n')).toHaveLength(ROWS + 1);
  },
  4 * TIMEOUT_MS,
);
