import { setTimeout as sleep } from 'node:timers/promises';

const SCALED_OUT_MS = 4_000;

/** Replaces every instance, one at a time. Its successor is ready before it receives SIGTERM. */
export function deploy({ fleet }) {
  return fleet.forEachService(async (service, instances) => {
    for (const instance of instances) {
      await fleet.start(service);
      await instance.stop();
    }
  });
}

/** Adds an instance to each service, and then removes an older one. */
export function scale({ fleet }, { instance }) {
  return fleet.forEachService(async (service, instances) => {
    await fleet.start(service);
    await sleep(SCALED_OUT_MS);
    await instances[instance].stop();
  });
}
