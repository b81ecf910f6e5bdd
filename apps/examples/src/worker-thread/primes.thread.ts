// primes.thread.ts
import { parentPort, workerData } from 'node:worker_threads';

let count = 0;
for (let number = 2; number < (workerData as number); number++) {
  let divisor = 2;
  while (divisor * divisor <= number && number % divisor !== 0) divisor++;
  if (divisor * divisor > number) count++;
}
parentPort?.postMessage(count);
