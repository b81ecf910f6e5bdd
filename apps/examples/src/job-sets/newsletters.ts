// The example of docs/job-sets.md.
import { Injectable } from '@nestjs/common';
import { Bus, Work, json, queue } from 'trunkline';

export const SendEmail = queue('email.send', json<{ to: string }>(), { tracked: true, retry: { attempts: 5 } });
export const NewsletterDone = queue('newsletter.done', json<{ issue: string }>());

@Injectable()
export class Newsletters {
  readonly sent: string[] = [];
  readonly reports: string[] = [];

  constructor(private readonly bus: Bus) {}

  async send(tenant: string, issue: string, readers: string[]) {
    for (const to of readers) {
      const once = { dedupeId: `${issue}/${to}`, dedupeMs: 86_400_000 };
      await this.bus.enqueue(SendEmail, { to }, { ...once, set: issue, tenant });
    }
    await this.bus.jobSet(SendEmail, issue).seal({ queue: NewsletterDone, payload: { issue }, tenant });
  }

  @Work(NewsletterDone)
  async report({ issue }: { issue: string }) {
    const { completed, failed } = await this.bus.jobSet(SendEmail, issue).counts();
    this.reports.push(`${issue}: ${completed} sent, ${failed} failed`);
  }

  @Work(SendEmail)
  deliver({ to }: { to: string }) {
    if (!to.includes('@')) throw new Error(`${to} is not an address`);
    this.sent.push(to);
  }
}
