import { create } from '@bufbuild/protobuf';
import type { StoredClaims } from 'trunkline/claims';
import { type Attachment, AttachmentSchema } from '../gen/trunkline/email/v1/email_pb.js';

/** An attachment with its content. */
export interface AttachedFile {
  readonly name: string;
  /** Such as `application/pdf`. If empty, it is derived from the file extension. */
  readonly contentType: string;
  readonly content: Uint8Array;
}

/** Stores attachments in a directory or bucket. Jobs and dead letters carry only claim tickets for them. */
export class Attachments {
  /** The files of the e-mails being sent, with a reference count. */
  readonly #inUse = new Map<string, { readonly content: Promise<Uint8Array>; references: number }>();

  constructor(private readonly claims: StoredClaims) {}

  /** Stores the files and resolves with their tickets. Set `isShared` if several e-mails will carry them. */
  async store(files: readonly AttachedFile[], isShared: boolean): Promise<Attachment[]> {
    const tickets = await Promise.all(files.map(({ content }) => this.claims.put(content)));
    return files.map(({ name, contentType }, index) =>
      create(AttachmentSchema, { name, contentType, isShared, ...tickets[index] }),
    );
  }

  /** Runs `send` with the files. Concurrent e-mails that share a file fetch it once and share one copy in memory. */
  async withFiles<T>(tickets: readonly Attachment[], send: (files: readonly AttachedFile[]) => Promise<T>): Promise<T> {
    const fetched = tickets.map((ticket) => this.#acquire(ticket));
    try {
      const contents = await Promise.all(fetched);
      const files = tickets.map(({ name, contentType }, index) => ({ name, contentType, content: contents[index]! }));
      return await send(files);
    } finally {
      for (const { key } of tickets) this.#release(key);
    }
  }

  /**
   * Removes the files of a finished e-mail. A file whose removal fails remains until it expires. So does a shared file,
   * because the dead letters of a newsletter still need it.
   */
  async remove(tickets: readonly Attachment[]): Promise<void> {
    const unshared = tickets.filter(({ isShared }) => !isShared);
    await Promise.allSettled(unshared.map((ticket) => this.claims.remove(ticket)));
  }

  #acquire(ticket: Attachment): Promise<Uint8Array> {
    const entry = this.#inUse.get(ticket.key) ?? { content: this.claims.get(ticket), references: 0 };
    entry.references += 1;
    this.#inUse.set(ticket.key, entry);
    return entry.content;
  }

  #release(key: string): void {
    const entry = this.#inUse.get(key);
    if (entry === undefined) return;
    entry.references -= 1;
    if (entry.references === 0) this.#inUse.delete(key);
  }
}
