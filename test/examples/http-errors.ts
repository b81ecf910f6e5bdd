// The example of "Errors of calls over HTTP" in docs/nest.md.
import { Controller, Get, Injectable, Module, NotFoundException, Param } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { Bus, Respond, TrunklineExceptionFilter, call, json } from 'trunkline';

export const GetUser = call('users.get', { request: json<string>(), reply: json<{ name: string }>() });

@Injectable()
export class Users {
  @Respond(GetUser)
  find(id: string) {
    if (id !== 'ada') throw new NotFoundException(`no user ${id}`);
    return { name: 'Ada' };
  }
}

@Controller('users')
export class UsersController {
  constructor(private readonly bus: Bus) {}

  @Get(':id')
  get(@Param('id') id: string) {
    return this.bus.request(GetUser, id); // 404 {"message":"no user bob","error":"Not Found","statusCode":404}
  }
}

@Module({
  controllers: [UsersController],
  providers: [{ provide: APP_FILTER, useClass: TrunklineExceptionFilter }],
})
export class GatewayModule {}
