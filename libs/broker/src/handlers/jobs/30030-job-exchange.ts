import { JOB_EXCHANGE_LIMITS, JobExchange } from '@trunkline/kafka-protocol';
import type { JobSessions } from '../../job-requests/job-sessions.js';
import { handler } from '../../server/handler.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import { requireRange } from '../../core/require-range.js';
import { errorFields } from '../../core/error-fields.js';
import type { JobComponents } from '../../job-requests/dependencies.js';

interface Dependencies extends JobComponents {
  readonly jobSessions: JobSessions;
}

/** JobExchange (30030), Trunkline's extension: the calls of the job store. See docs/internals/job-store-protocol.md. */
export const jobExchange = handler<typeof JobExchange, Dependencies>({
  api: JobExchange,
  overlaps: true,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  async handle(request, components, context) {
    const count = request.calls.length + request.cancels.length;
    requireRange('the number of calls and cancellations', count, 0, JOB_EXCHANGE_LIMITS.callsMax);
    const results = await components.jobSessions.exchange(request, components, context);
    return { errorCode: 0, errorMessage: null, results };
  },
  failed: (_request, error) => ({ ...errorFields(error), results: [] }),
});
