import { Injectable } from '@nestjs/common';

/** A mock of your encoder, file store and mailer. */
@Injectable()
export class Media {
  readonly notified = new Set<string>();

  async probeHeights(_id: string): Promise<number[]> {
    return [360, 720, 1080];
  }

  /** The file's name depends only on the job, so a repeated run overwrites the same file. */
  async encode(id: string, height: number): Promise<string> {
    return `${id}-${height}.mp4`;
  }

  async writePlaylist(id: string, files: string[]): Promise<void> {
    console.log(`playlist of ${id}: ${files.join(', ')}`);
  }

  async notifyOwner(id: string): Promise<void> {
    console.log(`${id} is ready`);
    this.notified.add(id);
  }
}
