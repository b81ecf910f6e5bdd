import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { tokensIn } from './provider.js';

const TOKENS_PER_MS = 1_000_000 / 60_000;
const BURST_TOKENS = 50_000;

/** A mock of a model's HTTP API, with a token bucket. Another application has just emptied the bucket. */
export class MockProvider {
  refusals = 0;
  readonly #server = createServer((request, response) => void this.#respond(request, response));
  #tokens = 0;
  /** The bucket starts to fill with the first request. */
  #filledAtMs: number | undefined;

  /** Resolves with the server's URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const texts = (await json(request)) as string[];
    const nowMs = performance.now();
    this.#tokens = Math.min(BURST_TOKENS, this.#tokens + (nowMs - (this.#filledAtMs ?? nowMs)) * TOKENS_PER_MS);
    this.#filledAtMs = nowMs;
    const cost = texts.reduce((sum, text) => sum + tokensIn(text), 0);
    if (cost > this.#tokens) {
      this.refusals += 1;
      return void response.writeHead(429, { 'retry-after': '2' }).end();
    }
    this.#tokens -= cost;
    const isSummary = request.url === '/summaries';
    const body = isSummary ? `${texts[0]!.split('\n').length} chapters` : texts.map(({ length }) => [length]);
    response.end(JSON.stringify(body));
  }
}
