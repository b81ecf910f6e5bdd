import { create } from '@bufbuild/protobuf';
import { type QueryPage, QueryPageSchema } from '../gen/trunkline/query/v1/query_pb.js';

/** The rows in one item of a job's output, which is limited to 256 KiB. */
const MAX_PART_BYTES = 250_000;

/** Splits a page that is too large for one item of output, such as one with a row of 1 MB. */
export function* splitPage(page: QueryPage): Generator<QueryPage, void, undefined> {
  let rest = page.rowsJson;
  for (; rest.byteLength > MAX_PART_BYTES; rest = rest.subarray(MAX_PART_BYTES)) {
    yield create(QueryPageSchema, { run: page.run, rowsJson: rest.subarray(0, MAX_PART_BYTES), isPartial: true });
  }
  yield { ...page, rowsJson: rest };
}

/** Reverses {@link splitPage}. The parts that a crashed run has left are dropped. */
export async function* joinPages(items: AsyncIterable<QueryPage>): AsyncGenerator<QueryPage, void, undefined> {
  let parts: QueryPage[] = [];
  for await (const item of items) {
    parts = [...parts.filter(({ run }) => run === item.run), item];
    if (item.isPartial) continue;
    yield { ...item, rowsJson: Buffer.concat(parts.splice(0).map(({ rowsJson }) => rowsJson)) };
  }
}
