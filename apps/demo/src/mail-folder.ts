import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Mail } from './mail.js';

/** The maximum number of stored e-mails. The oldest are dropped first. */
export const MAX_MAILS = 1_000;

/** Keeps the newest e-mails in a directory, as `1.json`, `2.json` and so on. */
export class MailFolder {
  /** Oldest first. */
  readonly mails: Mail[] = [];
  /** The number of all received e-mails, including the dropped ones. */
  count = 0;

  constructor(private readonly dir: string) {
    mkdirSync(dir, { recursive: true, mode: 0o750 });
    const numbers = readdirSync(dir).map((name) => Number.parseInt(name));
    for (const number of numbers.filter(Number.isInteger).sort((a, b) => a - b)) {
      try {
        this.mails.push(JSON.parse(readFileSync(this.#path(number), 'utf8')) as Mail);
        this.count = number;
      } catch {
        // A kill has cut this file short. Its e-mail was not acknowledged, so it is sent again.
      }
    }
  }

  add(mail: Mail): void {
    writeFileSync(this.#path(this.count + 1), JSON.stringify(mail));
    this.count += 1;
    if (this.mails.push(mail) > MAX_MAILS) this.mails.shift();
    rmSync(this.#path(this.count - MAX_MAILS), { force: true });
  }

  #path(number: number): string {
    return join(this.dir, `${number}.json`);
  }
}
