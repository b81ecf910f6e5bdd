import {
  BadRequestException,
  Body,
  ConflictException,
  Controller,
  Delete,
  Get,
  HttpCode,
  NotFoundException,
  Param,
  ParseBoolPipe,
  ParseIntPipe,
  Post,
  Query,
  Res,
} from '@nestjs/common';
import {
  ApiAcceptedResponse,
  ApiExcludeEndpoint,
  ApiOkResponse,
  ApiOperation,
  ApiProperty,
  ApiPropertyOptional,
  ApiQuery,
  ApiTags,
} from '@nestjs/swagger';
import { IsEmail, IsOptional, IsString, Matches, MaxLength, MinLength } from 'class-validator';
import type { FastifyReply } from 'fastify';
import { type QueryState, QueryStep } from '../gen/trunkline/query/v1/query_pb.js';
import { QueryJobStore } from '../jobs/query-job-store.js';
import { IncompleteResult, QueryResults } from '../jobs/query-results.js';
import { ROW_FORMATS } from './row-formats.js';
import { toHttpError, streamRows } from './stream-rows.js';
import { type TablePage, tablePage } from './table-page.js';

const MAX_LISTED = 50;

/** The body of `POST /queries`. */
export class StartQuery {
  @ApiProperty({ example: 'SELECT customer_id, sum(amount) FROM orders GROUP BY 1' })
  @IsString()
  @MinLength(1)
  @MaxLength(10_000)
  sql!: string;

  @ApiPropertyOptional({
    example: 'reports',
    description: 'Each caller runs one query at a time, independently of other callers',
  })
  @IsOptional()
  @Matches(/^[A-Za-z0-9._-]{1,100}$/, {
    message: 'caller must be 1 to 100 letters, digits, dots, dashes or underscores',
  })
  caller?: string;

  @ApiPropertyOptional({ example: 'ada@example.com', description: 'Receives the outcome and the first rows' })
  @IsOptional()
  @IsEmail()
  @MaxLength(254)
  email?: string;
}

/** The state of a query job. */
export class QueryJobDto {
  @ApiProperty()
  id!: string;

  @ApiProperty({ enum: ['QUEUED', 'RUNNING', 'DONE', 'FAILED', 'CANCELLED'] })
  step!: string;

  @ApiProperty()
  caller!: string;

  @ApiProperty()
  sql!: string;

  @ApiProperty({ description: 'The number of rows produced so far' })
  rows!: number;

  @ApiProperty({ description: 'The process ID of the worker' })
  worker!: string;

  @ApiProperty({ description: 'The error, if the query failed' })
  error!: string;

  @ApiProperty({ description: 'The running time in milliseconds' })
  tookMs!: number;

  @ApiPropertyOptional({
    type: [String],
    description: 'Why the result may be wrong, such as numbers that are compared as text',
  })
  warnings?: string[];
}

@ApiTags('queries')
@Controller('queries')
export class QueriesController {
  constructor(
    private readonly store: QueryJobStore,
    private readonly results: QueryResults,
  ) {}

  @Post()
  @HttpCode(202)
  @ApiOperation({ summary: 'Starts a long-running query as a job' })
  @ApiAcceptedResponse({ description: 'The job ID. Poll /queries/ID, then read /queries/ID/rows' })
  async start(@Body() { sql, caller, email }: StartQuery): Promise<{ id: string }> {
    return { id: await this.store.add(sql, caller ?? 'anybody', email ?? '').catch(throwHttpError) };
  }

  @Get()
  @ApiOkResponse({ type: [QueryJobDto], description: 'Newest first, at most 50' })
  async list(): Promise<QueryJobDto[]> {
    return (await this.store.latest(MAX_LISTED).catch(throwHttpError)).map(toDto);
  }

  @Get(':id')
  @ApiOkResponse({ type: QueryJobDto })
  async get(@Param('id') id: string): Promise<QueryJobDto> {
    return toDto(await this.#find(id));
  }

  @Delete(':id')
  @HttpCode(202)
  @ApiOperation({ summary: 'Cancels a query, on whichever worker runs it' })
  async cancel(@Param('id') id: string): Promise<void> {
    await this.#find(id);
    await this.store.cancel(id).catch(throwHttpError);
  }

  @Get(':id/rows')
  @ApiOperation({ summary: 'Streams the result of a finished query as JSON lines or CSV, starting with the columns' })
  @ApiQuery({ name: 'follow', required: false, description: 'Streams an unfinished query as it produces its rows' })
  @ApiQuery({ name: 'format', required: false, enum: ['json', 'csv'] })
  async rows(
    @Param('id') id: string,
    @Res() reply: FastifyReply,
    @Query('follow', new ParseBoolPipe({ optional: true })) follow?: boolean,
    @Query('format') format: string = 'json',
  ): Promise<void> {
    if (format !== 'json' && format !== 'csv') throw new BadRequestException('format must be json or csv');
    const state = await this.#find(id);
    const canFollow = follow === true && (state.step === QueryStep.QUEUED || state.step === QueryStep.RUNNING);
    if (state.step !== QueryStep.DONE && !canFollow) throwHttpError(IncompleteResult.of(state));
    const signal = closeSignal(reply);
    await streamRows(this.results.read(state, signal), ROW_FORMATS[format], reply, signal).catch(throwHttpError);
  }

  @Get(':id/table')
  @ApiExcludeEndpoint()
  async table(
    @Param('id') id: string,
    @Query('offset', ParseIntPipe) offset: number,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<TablePage> {
    if (offset < 0) throw new BadRequestException('offset must not be negative');
    const state = await this.#find(id);
    if (state.step !== QueryStep.DONE) throwHttpError(IncompleteResult.of(state));
    return await tablePage(this.results.read(state, closeSignal(reply)), offset).catch(throwHttpError);
  }

  async #find(id: string): Promise<QueryState> {
    const state = await this.store.find(id).catch(throwHttpError);
    if (state === undefined)
      throw new NotFoundException(`query ${id} not found; queries expire an hour after they finish`);
    return state;
  }
}

function closeSignal(reply: FastifyReply): AbortSignal {
  const closed = new AbortController();
  reply.raw.once('close', () => closed.abort());
  return closed.signal;
}

function throwHttpError(reason: unknown): never {
  throw reason instanceof IncompleteResult ? new ConflictException(reason.message) : toHttpError(reason);
}

function toDto(state: QueryState): QueryJobDto {
  const { id, step, caller, sql, rowCount, worker, error, startedAtMs, endedAtMs, warnings } = state;
  const untilMs = endedAtMs === 0n ? Date.now() : Number(endedAtMs);
  const tookMs = startedAtMs === 0n ? 0 : untilMs - Number(startedAtMs);
  return {
    id,
    step: QueryStep[step],
    caller,
    sql,
    rows: rowCount,
    worker,
    error,
    tookMs,
    ...(warnings.length > 0 && { warnings }),
  };
}
