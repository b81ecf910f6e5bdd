// The example of CPU-bound work in docs/long-jobs.md.
import { Worker } from 'node:worker_threads';
import { Injectable } from '@nestjs/common';
import { type Message, Work, json, queue } from 'trunkline';

export const CountPrimes = queue('primes', json<number>(), { tracked: true, result: json<number>(), concurrency: 2 });

@Injectable()
export class Primes {
  @Work(CountPrimes)
  async count(below: number, { signal }: Message) {
    signal.throwIfAborted();
    const thread = new Worker(new URL('./primes.thread.js', import.meta.url), { workerData: below });
    try {
      return await new Promise<number>((resolve, reject) => {
        thread.on('message', resolve).on('error', reject);
        thread.on('exit', (code) => reject(new Error(`the thread exited with code ${code}`)));
        signal.addEventListener('abort', () => reject(signal.reason as Error));
      });
    } finally {
      await thread.terminate();
    }
  }
}
