import { Controller, Get } from '@nestjs/common';
import { ApiOperation, ApiTags } from '@nestjs/swagger';
import type { TableInfo } from '../data/database.js';
import { DatabaseProcess } from '../process/database-process.js';

@ApiTags('query')
@Controller('tables')
export class TablesController {
  constructor(private readonly database: DatabaseProcess) {}

  @Get()
  @ApiOperation({ summary: 'Lists the tables with their columns, or with the reason why their file cannot be read' })
  list(): readonly TableInfo[] {
    return this.database.tables;
  }
}
