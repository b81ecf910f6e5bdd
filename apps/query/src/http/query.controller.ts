import { create } from '@bufbuild/protobuf';
import { Controller, Get, Inject, Query, Res } from '@nestjs/common';
import { ApiOkResponse, ApiOperation, ApiTags } from '@nestjs/swagger';
import { Bus } from 'trunkline';
import type { FastifyReply } from 'fastify';
import { QUERY_CONFIG } from '../config.js';
import type { QueryConfig } from '../config.js';
import { RunQuery, StreamRows } from '../contracts.js';
import { RunQuerySchema } from '../gen/trunkline/query/v1/query_pb.js';
import { QueryResultDto, QueryParameters } from './query.dto.js';
import { ROW_FORMATS } from './row-formats.js';
import { toHttpError, streamRows } from './stream-rows.js';

/** How much longer than a query's time limit its request waits, so that it receives the responder's own error. */
const TIMEOUT_MARGIN_MS = 10_000;

/** The HTTP gateway. It forwards each query over the bus instead of running it. */
@ApiTags('query')
@Controller('query')
export class QueryController {
  constructor(
    private readonly bus: Bus,
    @Inject(QUERY_CONFIG) private readonly config: QueryConfig,
  ) {}

  @Get()
  @ApiOperation({ summary: 'Runs a read-only query' })
  @ApiOkResponse({ type: QueryResultDto, description: 'With stream=true: application/x-ndjson' })
  async query(@Query() parameters: QueryParameters, @Res() reply: FastifyReply): Promise<void> {
    const request = create(RunQuerySchema, { sql: parameters.sql, rowsMax: parameters.rows ?? 0 });
    const disconnected = new AbortController();
    reply.raw.once('close', () => disconnected.abort());
    const timeoutMs = Math.max(RunQuery.timeoutMs, this.config.limits.timeoutMs + TIMEOUT_MARGIN_MS);
    const options = { signal: disconnected.signal, timeoutMs };
    try {
      if (parameters.stream === true || parameters.format === 'csv') {
        await streamRows(
          this.bus.requestStream(StreamRows, request, options),
          ROW_FORMATS[parameters.format ?? 'json'],
          reply,
          disconnected.signal,
        );
      } else {
        const result = await this.bus.request(RunQuery, request, options);
        const { columns, more, tookMs, warnings } = result;
        const rows = result.rows.map((row) => row.values.map((value): unknown => JSON.parse(value)));
        await reply.send({
          columns: columns.map(({ name, type }) => ({ name, type })),
          rows,
          more,
          tookMs,
          ...(warnings.length > 0 && { warnings }),
        });
      }
    } catch (reason) {
      if (disconnected.signal.aborted) return;
      throw toHttpError(reason);
    }
  }
}
