// The examples of docs/long-jobs.md.
import { Controller, Headers, Injectable, Param, Sse } from '@nestjs/common';
import { EMPTY, catchError, finalize, from, map } from 'rxjs';
import { Bus, type JobMessage, type TrunklineError, Work, json, queue } from 'trunkline';

export interface Row {
  readonly line: number;
}

export const Reports = queue('reports', json<{ rows: number }>(), { tracked: true, output: json<Row>() });

@Injectable()
export class Database {
  read(line: number): Promise<Row> {
    return Promise.resolve({ line });
  }
}

@Injectable()
export class ReportWorker {
  constructor(private readonly database: Database) {}

  @Work(Reports)
  async run({ rows }: { rows: number }, message: JobMessage<Row, number>) {
    for (let line = message.checkpoint ?? 0; line < rows; line++) {
      await message.emit(await this.database.read(line));
      await message.saveCheckpoint(line + 1);
      await message.progress((100 * (line + 1)) / rows);
    }
  }
}

@Controller()
export class ReportController {
  constructor(private readonly bus: Bus) {}

  @Sse('reports/:id/events')
  events(@Param('id') id: string, @Headers('last-event-id') after?: string) {
    const stop = new AbortController();
    return from(this.bus.job(Reports, id).watch({ after, signal: stop.signal })).pipe(
      map(({ type, value, cursor }) => ({ type, id: cursor, data: JSON.stringify(value) })),
      catchError((error: TrunklineError) => {
        if (error.code === 'CLOSED' || error.retriable) return EMPTY;
        throw error;
      }),
      finalize(() => stop.abort()),
    );
  }
}
