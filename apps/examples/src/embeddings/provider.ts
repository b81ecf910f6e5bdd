import { SlowDown } from 'trunkline';

/** An estimate for English text. Use the provider's tokenizer if it has one. */
export function tokensIn(text: string): number {
  return Math.ceil(text.length / 4);
}

/** The client of a model's HTTP API. */
export class Provider {
  constructor(private readonly url: string) {}

  embed(texts: string[]): Promise<number[][]> {
    return this.post('/embeddings', texts);
  }

  summarize(text: string): Promise<string> {
    return this.post('/summaries', [text]);
  }

  private async post<T>(path: string, texts: string[]): Promise<T> {
    const signal = AbortSignal.timeout(60_000);
    const response = await fetch(this.url + path, { method: 'POST', body: JSON.stringify(texts), signal });
    if (response.ok) return (await response.json()) as T;
    await response.body?.cancel();
    if (response.status === 429) throw new SlowDown(retryAfterMs(response.headers.get('retry-after') ?? ''));
    throw new Error(`the provider responded with ${response.status}`);
  }
}

/** `Retry-After` is a number of seconds or a date. This waits 1 s to 5 minutes, or 30 s if the header is missing. */
function retryAfterMs(header: string): number {
  const waitMs = /^[\d.]+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - Date.now();
  return Number.isNaN(waitMs) ? 30_000 : Math.min(Math.max(waitMs, 1_000), 300_000);
}
