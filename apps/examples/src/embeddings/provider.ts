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
    if (response.status === 429) {
      const waitSeconds = Number(response.headers.get('retry-after')) || 30;
      throw new SlowDown(Math.min(waitSeconds, 3_600) * 1_000);
    }
    throw new Error(`the provider responded with ${response.status}`);
  }
}
