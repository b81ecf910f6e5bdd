import { HttpError } from '../core/route.js';

export function unknownJob(queue: string, id: string): HttpError {
  const causes = 'It was never enqueued, was removed or erased, or has finished and is no longer kept.';
  return new HttpError(404, `${queue} has no job ${id}. ${causes}`);
}
