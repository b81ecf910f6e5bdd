// The example of docs/limits.md.
import { Injectable } from '@nestjs/common';
import { Bus, Reject, Work, json, limit, queue } from 'trunkline';
import { Provider, tokensIn } from './provider.js';

type Page = { documentId: string; number: number; text: string };
type Outline = { documentId: string; text: string };

const DAY_MS = 86_400_000;

export const Embed = queue('pages.embed', json<Page>(), { tracked: true });
export const Summarize = queue('documents.summarize', json<Outline>());

export const Model = limit('model', { perMs: 60_000, runs: 3_000, cost: 1_000_000 });

@Injectable()
export class Documents {
  /** Stands for a vector database. A repeated job overwrites its own entry. */
  readonly vectors = new Map<string, number[]>();
  readonly summaries = new Map<string, string>();

  constructor(
    private readonly bus: Bus,
    private readonly provider: Provider,
  ) {}

  /** If a crash interrupts this, call it again: `dedupeId` keeps it from adding a page twice. */
  async add(documentId: string, pages: string[]): Promise<void> {
    await Promise.all(
      pages.map((text, number) => {
        const options = { set: documentId, dedupeId: `${documentId}/${number}`, dedupeMs: DAY_MS };
        return this.bus.enqueue(Embed, { documentId, number, text }, options);
      }),
    );
    const headings = pages.map((page) => page.split('\n', 1)[0]).join('\n');
    await this.bus.jobSet(Embed, documentId).seal({ queue: Summarize, payload: { documentId, text: headings } });
  }

  @Work(Embed, { rate: { limit: Model, cost: (page) => tokensIn(page.text) }, batch: { size: 20 } })
  async embed(pages: Page[]): Promise<void> {
    const vectors = await this.provider.embed(pages.map(({ text }) => text));
    for (const [index, page] of pages.entries()) this.vectors.set(`${page.documentId}/${page.number}`, vectors[index]!);
  }

  @Work(Summarize, { rate: { limit: Model, cost: (outline) => tokensIn(outline.text) } })
  async summarize({ documentId, text }: Outline): Promise<void> {
    const { failed, cancelled } = await this.bus.jobSet(Embed, documentId).counts();
    if (failed + cancelled > 0) throw new Reject(`document ${documentId} lacks the vectors of some pages`);
    this.summaries.set(documentId, await this.provider.summarize(text));
  }
}
