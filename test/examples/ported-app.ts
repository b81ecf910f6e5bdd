// The examples of docs/migrating/bullmq.md, of allKinds in docs/job-kinds.md, and of the observer in docs/observability.md.
import { Injectable, type Logger } from '@nestjs/common';
import {
  Bus,
  type BusEngine,
  type BusObserver,
  type Message,
  Reject,
  TrunklineModule,
  Work,
  allKinds,
} from 'trunkline';
import { importBullMq } from 'trunkline/redis';
import { type Image, Media } from '../../apps/examples/src/job-kinds/media.js';

@Injectable()
export class MediaProcessor {
  constructor(private readonly bus: Bus) {}

  async onApplicationBootstrap() {
    await importBullMq(this.bus, Media, { from: 'redis://localhost:6379', fromQueue: 'media', watch: true });
  }

  @Work(allKinds<Image | { text: string }>(Media))
  process(payload: Image | { text: string }, message: Message) {
    switch (message.kind) {
      case 'resize':
        return new URL('?width=200', (payload as Image).url).href;
      default:
        throw new Reject(`no case for the kind ${message.kind}`);
    }
  }
}

export function observed(engine: BusEngine, logger: Logger): void {
  const observer: Partial<BusObserver> = {
    started: ({ channel }, { jobId }) => logger.debug(`${channel}: ${jobId} started`),
    completed: ({ channel }, { jobId }) => logger.log(`${channel}: ${jobId} completed`),
    failed: ({ channel }, { message }, error) => logger.warn(`${channel}: attempt ${message.attempt} failed`, error),
  };
  TrunklineModule.forRoot({ service: 'wiki', engine, observer });
}
