// Compile-time checks of named limits: `rate.cost` receives the payload of the handler's contract.
import { type Bus, Subscribe, Work, type WorkOptions, json, limit, queue, topic } from 'trunkline';

interface Page {
  readonly tokens: number;
}

const Model = limit('model', { perMs: 60_000, cost: 1_000_000 });
const [Embed, Edited] = [queue('embed', json<Page>()), topic('edited', json<Page>())];
const Tracked = queue('tracked', json<Page>(), { tracked: true });
const plain: WorkOptions = { rate: { count: 1, perMs: 1_000 } };
export const count: number | undefined = plain.rate?.count;

export function register(bus: Bus): void {
  bus.work(Embed, () => {}, plain);
  bus.work(Embed, () => {}, { rate: { limit: Model, cost: (page) => page.tokens } });
  bus.work(Tracked, () => {}, { rate: { limit: Model, cost: (page) => page.tokens, by: ({ key }) => key ?? '' } });
  bus.work(Embed, (pages) => void pages.length, {
    rate: { limit: Model, cost: (page) => page.tokens },
    batch: { size: 10, by: ({ tenant }) => tenant ?? '' },
  });
  bus.subscribe([Edited], () => {}, { rate: { limit: Model, cost: (page) => page.tokens } });
  // @ts-expect-error: the cost is for another payload.
  bus.work(Embed, () => {}, { rate: { limit: Model, cost: (text: string) => text.length } });
  // @ts-expect-error: the numbers belong to the limit.
  bus.work(Embed, () => {}, { rate: { limit: Model, count: 1 } });
}

export class Embedder {
  @Work(Embed, { rate: { limit: Model, cost: (page) => page.tokens }, batch: { size: 100 } })
  embed(_pages: Page[]): void {}

  @Work('summarize', { rate: { limit: Model, cost: (page: Page) => page.tokens } })
  summarize(_page: Page): void {}

  @Subscribe(Edited, { rate: { limit: Model, cost: (page) => page.tokens } })
  embedAgain(_page: Page): void {}
}
