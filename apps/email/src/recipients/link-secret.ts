import { randomUUID } from 'node:crypto';
import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { Bus } from 'trunkline';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { LinkSecrets } from '../contracts.js';

/** The key that signs unsubscribe links: `EMAIL_SECRET`, or else a random one that all processes read from a topic. */
@Injectable()
export class LinkSecret implements OnModuleInit {
  #value: string | undefined;

  constructor(
    private readonly bus: Bus,
    @Inject(EMAIL_CONFIG) { secret }: Pick<EmailConfig, 'secret'>,
  ) {
    this.#value = secret;
    if (secret === undefined) bus.declare([LinkSecrets]);
  }

  get value(): string {
    if (this.#value !== undefined) return this.#value;
    throw new Error(`no signing key was read from ${LinkSecrets.name}; set EMAIL_SECRET`);
  }

  async onModuleInit(): Promise<void> {
    this.#value ??= await this.#readFirst();
    if (this.#value !== undefined) return;
    // Processes that start together each publish one, and agree on the first. Its unique key exempts it from compaction.
    await this.bus.publish(LinkSecrets, randomUUID(), { key: randomUUID() });
    this.#value = await this.#readFirst();
  }

  async #readFirst(): Promise<string | undefined> {
    for await (const { payload } of this.bus.history(LinkSecrets)) return payload;
    return undefined;
  }
}
