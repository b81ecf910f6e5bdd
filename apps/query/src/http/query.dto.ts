import { ApiProperty, ApiPropertyOptional } from '@nestjs/swagger';
import { Transform } from 'class-transformer';
import { IsBoolean, IsIn, IsInt, IsOptional, Length, Max, Min } from 'class-validator';

/** The parameters of `GET /query`. */
export class QueryParameters {
  @ApiProperty({
    description: 'One SELECT statement over the tables of /tables',
    example: 'SELECT country, count(*) AS orders, round(sum(amount)) AS amount FROM orders GROUP BY 1 ORDER BY 1',
  })
  @Length(1, 10_000, { message: 'sql must be one SELECT statement: ?sql=SELECT count(*) FROM orders' })
  sql!: string;

  @ApiPropertyOptional({ description: 'The maximum number of rows to return', minimum: 1 })
  @IsOptional()
  @Transform(({ value }) => Number(value))
  @IsInt()
  @Min(1)
  @Max(1_000_000_000)
  rows?: number;

  @ApiPropertyOptional({ description: 'Stream the result as JSON lines: the columns first, then one line per row' })
  @IsOptional()
  @Transform(({ value }) => (value === 'true' || value === '' ? true : value === 'false' ? false : value))
  @IsBoolean()
  stream?: boolean;

  @ApiPropertyOptional({ enum: ['json', 'csv'], description: 'CSV is always streamed' })
  @IsOptional()
  @IsIn(['json', 'csv'])
  format?: 'json' | 'csv';
}

/** A column of a result. */
export class ResultColumnDto {
  @ApiProperty({ example: 'country' })
  name!: string;

  @ApiProperty({ example: 'VARCHAR' })
  type!: string;
}

/** A small result, returned in one response. */
export class QueryResultDto {
  @ApiProperty({ type: [ResultColumnDto] })
  columns!: ResultColumnDto[];

  @ApiProperty({ description: 'The rows, each an array of values in column order', type: 'array', items: {} })
  rows!: unknown[][];

  @ApiProperty({ description: 'True if the result was truncated; use stream=true to get all rows' })
  more!: boolean;

  @ApiProperty({ description: 'The running time in milliseconds' })
  tookMs!: number;

  @ApiPropertyOptional({
    type: [String],
    description: 'Why the result may be wrong, such as numbers that are compared as text',
  })
  warnings?: string[];
}
