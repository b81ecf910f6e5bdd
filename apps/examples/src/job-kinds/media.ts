// The examples of docs/job-kinds.md, and of the failure hooks in docs/failures.md.
import { Injectable } from '@nestjs/common';
import { Bus, type JobFailure, OnJobFailed, Work, fixed, json, queue } from 'trunkline';

export interface Image {
  readonly url: string;
}

export const Media = queue('media', json(), { tracked: true, concurrency: 4, priorities: 5 });
export const Resize = Media.jobKind('resize', json<Image>(), { timeoutMs: 60_000, result: json<string>() });
export const Caption = Media.jobKind('caption', json<{ text: string }>());

@Injectable()
export class MediaService {
  readonly failed = new Map<string, string>();

  constructor(private readonly bus: Bus) {}

  @Work(Resize)
  resize({ url }: Image) {
    return new URL('?width=200', url).href;
  }

  @OnJobFailed(Resize)
  markFailed({ url }: Image, failure: JobFailure) {
    this.failed.set(url, failure.error.text);
  }

  async upload(image: Image) {
    await this.bus.enqueue(Resize, image, { priority: 2, retry: { attempts: 3, backoff: fixed(500) } });
  }
}
