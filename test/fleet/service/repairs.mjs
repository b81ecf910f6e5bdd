// Broken items are rejected until an operator has fixed them. The operator then redrives their dead letters.
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Reject } from 'trunkline';
import { log, settings, warn } from './app.mjs';

const REDRIVE_EVERY_MS = 2_000;

const fixOf = ({ id }) => join(dirname(settings.logPath), `fixed-${id}`);
const itemOf = ({ value }) => JSON.parse(new TextDecoder().decode(value));

export function rejectIfBroken(item) {
  if (item.isBroken !== true || existsSync(fixOf(item))) return;
  log.write('dead-letter', { id: item.id });
  throw new Reject('the item is broken');
}

/** Redrives the broken items of one group, whatever happens to the fleet meanwhile. */
export class Operator {
  #box;
  #isStopped = false;
  #running;

  constructor(box) {
    this.#box = box;
  }

  start() {
    this.#running = this.#run();
  }

  /** Stops, and counts the dead letters that are still open. */
  async failures() {
    this.#isStopped = true;
    await this.#running;
    return (await Array.fromAsync(this.#box.list())).filter(({ isRedriven }) => !isRedriven).length;
  }

  async #run() {
    while (!this.#isStopped) {
      await sleep(REDRIVE_EVERY_MS);
      await this.#box.redrive({ where: (letter) => fix(itemOf(letter)) }).catch(warn);
    }
  }
}

function fix(item) {
  if (item.isBroken === true) writeFileSync(fixOf(item), '');
  return item.isBroken === true;
}

/** Reads a topic as a plain consumer would, and records each redriven event in it. */
export async function recordCopies(engine, channel) {
  const options = { channels: [channel], mode: { kind: 'history' }, order: 'none', concurrency: 1, from: 'earliest' };
  const reading = await engine.subscribe(options, async (event) => {
    if (event.headers.has('tl-redrives')) log.write('copy', { id: itemOf(event).id });
  });
  await reading.ended;
}
