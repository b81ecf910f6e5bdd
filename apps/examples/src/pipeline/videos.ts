// The pipeline of docs/steps.md.
import { Injectable } from '@nestjs/common';
import { Bus, type Message, Reject, Work, json, queue } from 'trunkline';
import { Media } from './media.js';

type Video = { id: string };
type Rendition = { id: string; height: number };
type Playlist = { id: string; jobIds: string[] };

const DAY_MS = 86_400_000;

export const Split = queue('video.split', json<Video>(), { tracked: true });
export const Encode = queue('video.encode', json<Rendition>(), {
  tracked: true,
  result: json<string>(),
  keepFinishedMs: 7 * DAY_MS, // A result must be kept until the final job has read it.
  keepFinishedCount: 100_000,
});
export const Combine = queue('video.combine', json<Playlist>(), { tracked: true });
export const Notify = queue('video.notify', json<Video>(), { tracked: true });

/** An `id` alone is free again when its job finishes, so a repeated step would enqueue that job again. */
const once = (id: string) => ({ id, dedupeId: id, dedupeMs: DAY_MS });

@Injectable()
export class Videos {
  constructor(
    private readonly bus: Bus,
    private readonly media: Media,
  ) {}

  async upload(id: string): Promise<void> {
    await this.bus.enqueue(Split, { id }, once(id));
  }

  @Work(Split)
  async split({ id }: Video, { tenant }: Message): Promise<void> {
    const jobIds: string[] = [];
    for (const height of await this.media.probeHeights(id)) {
      const job = await this.bus.enqueue(Encode, { id, height }, { ...once(`${id}/${height}`), set: id, tenant });
      jobIds.push(job.id);
    }
    await this.bus.jobSet(Encode, id).seal({ queue: Combine, payload: { id, jobIds }, id, tenant });
  }

  @Work(Encode)
  encode({ id, height }: Rendition): Promise<string> {
    return this.media.encode(id, height);
  }

  @Work(Combine)
  async combine({ id, jobIds }: Playlist, { tenant }: Message): Promise<void> {
    const { failed, cancelled } = await this.bus.jobSet(Encode, id).counts();
    if (failed + cancelled > 0) throw new Reject(`video ${id} lacks a rendition`);
    const files = await Promise.all(jobIds.map((jobId) => this.bus.job(Encode, jobId).result()));
    await this.media.writePlaylist(id, files);
    await this.bus.enqueue(Notify, { id }, { ...once(id), tenant });
  }

  @Work(Notify)
  async notify({ id }: Video): Promise<void> {
    await this.media.notifyOwner(id);
  }
}
