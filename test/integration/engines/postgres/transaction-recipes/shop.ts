import 'reflect-metadata';
import { type DynamicModule, Inject } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { Bus, type Message, Subscribe, Work, fixed, json, queue, topic } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { PostgresInbox } from 'trunkline/postgres';
import type { TestBus } from 'trunkline/testing';
import type { Recipe } from './database.js';

/** What a recipe's `open` returns. */
interface Library {
  readonly imports: DynamicModule[];
  readonly Transactional: () => MethodDecorator;
  readonly savepoint: (run: () => Promise<void>) => Promise<void>;
  /** Inserts an entry as a repository does, without being passed a transaction. */
  readonly write: (text: string) => Promise<unknown>;
  readonly close: () => Promise<void>;
}

export const Noted = topic('noted', json<string>());
export const Echo = queue('echo', json<string>(), { tracked: true, result: json<string>() });
export const Take = queue('take', json<string>(), { retry: { attempts: 3, backoff: fixed(0) } });

/** A Nest application with a recipe's modules, in this process. */
export async function startShop(recipe: Recipe, url: string, testBus?: TestBus) {
  const { open } = (await import(recipe.path())) as {
    open: (url: string, engine: unknown, usesFunctions?: boolean) => Promise<Library>;
  };
  const { imports, Transactional, savepoint, write, close } = await open(
    url,
    embedded({ memory: true }),
    recipe.usesFunctions,
  );
  const seen = { noted: [] as string[], taken: [] as string[], problems: [] as string[] };

  class Shop {
    @Inject(Bus) bus!: Bus;
    @Inject(PostgresInbox) inbox!: PostgresInbox;

    @Transactional()
    async transactional<T>(run: () => Promise<T>) {
      return await run();
    }

    @Subscribe(Noted)
    note(text: string) {
      seen.noted.push(text);
    }

    @Work(Echo)
    echo(text: string) {
      return text;
    }

    @Work(Take)
    async take(id: string, message: Message) {
      await this.inbox.once('take', message, async () => {
        await write(`direct ${id}`);
        await this.transactional(() => write(`inner ${id}`));
        await this.bus.publish(Noted, id, { key: 'all' });
        if (message.attempt === 1) throw new Error('before the commit');
      });
      if (message.attempt === 2) throw new Error('after the commit');
      seen.taken.push(id);
    }
  }

  const report = (...line: unknown[]) => seen.problems.push(JSON.stringify(line));
  const builder = Test.createTestingModule({ imports, providers: [Shop] });
  builder.setLogger({ log: () => {}, warn: report, error: report });
  const app = await (testBus?.override(builder) ?? builder).compile();
  const stop = () => app.close().finally(close);
  await app.init().catch(async (reason: unknown) => {
    await stop();
    throw reason;
  });
  const transactional = <T>(run: () => Promise<T>) => app.get(Shop).transactional(run);
  return { ...seen, bus: app.get(Bus), transactional, savepoint, write, stop };
}
