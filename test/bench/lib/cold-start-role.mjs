// One start of a Nest app for the suite `cold-start`, for use inside a role.
import { NestFactory } from '@nestjs/core';
import { sendToParent, sharedNowMs } from './measure.mjs';

const handled = Promise.withResolvers();

/** The app's handler calls this. @type {() => void} */
export const markHandled = () => handled.resolve(sharedNowMs());

/**
 * Starts the app, sends one job, and reports when its handler ran. The app closes first, so that the next one has no
 * lease to wait for.
 *
 * @type {(module: Function, send: (app: import('@nestjs/common').INestApplicationContext) => Promise<unknown>) => Promise<void>}
 */
export async function runFirstJob(module, send) {
  const app = await NestFactory.createApplicationContext(module, { logger: ['error'] });
  await send(app);
  const handledMs = await handled.promise;
  await app.close();
  sendToParent({ handledMs });
}
