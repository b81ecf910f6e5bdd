// The console under the global guards of Nest's chapters on authentication, authorization and rate limiting.
import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import { type ExecutionContext, SetMetadata, type Type } from '@nestjs/common';
import { APP_GUARD, Reflector } from '@nestjs/core';
import { JwtService } from '@nestjs/jwt';
import { AuthGuard, PassportModule, PassportStrategy } from '@nestjs/passport';
import passportJwt from 'passport-jwt';
import { TrunklineConsoleModule } from 'trunkline/console';
import { AdminModule, OperationsModule } from '../../examples/console.js';
import { ADMITTED, PLATFORMS, rejected, startApp } from './mounted-app.js';

// It is CommonJS, and under Jest it can require Nest only after Nest has loaded.
const { SkipThrottle, ThrottlerGuard, ThrottlerModule } = await import('@nestjs/throttler');

const secret = 'only-for-this-test';
const loginAs = (role: string) => ({ authorization: `Bearer ${new JwtService({ secret }).sign({ roles: [role] })}` });
const markOf = (key: string, context: ExecutionContext) =>
  new Reflector().getAllAndOverride(key, [context.getHandler(), context.getClass()]);

class JwtStrategy extends PassportStrategy(passportJwt.Strategy) {
  constructor() {
    super({ jwtFromRequest: passportJwt.ExtractJwt.fromAuthHeaderAsBearerToken(), secretOrKey: secret });
  }

  validate(claims: object) {
    return claims;
  }
}

class JwtGuard extends AuthGuard('jwt') {
  override canActivate(context: ExecutionContext) {
    return markOf('isPublic', context) === true || super.canActivate(context);
  }
}

class RolesGuard {
  canActivate(context: ExecutionContext) {
    const role = markOf('role', context);
    return role === undefined || context.switchToHttp().getRequest().user?.roles.includes(role) === true;
  }
}

const globalGuards = (...guards: Type[]) => guards.map((useClass) => ({ provide: APP_GUARD, useClass }));
const passport = PassportModule.register({});
const login = [JwtStrategy, ...globalGuards(JwtGuard, RolesGuard)];

describe.each(PLATFORMS)('on %s', (platform) => {
  it.each([
    ['getting started', TrunklineConsoleModule.forRoot({ token: true }), '/trunkline', 401],
    ["the guide's token", OperationsModule, '/trunkline', 401],
    ["the guide's guard", AdminModule, '/admin/bus', 403],
  ])('%s rejects strangers under a global role guard', async (_title, mounted, path, status) => {
    const { visit, warnings } = await startApp(platform, { imports: [mounted], providers: globalGuards(RolesGuard) });
    expect(await visit({}, path)).toEqual(rejected(status));
    expect(warnings).toEqual([]);
  });

  it("the guide's token admits a browser to a JWT app, but not a customer", async () => {
    const { visit, logIn } = await startApp(platform, { imports: [passport, OperationsModule], providers: login });
    expect(await visit()).toEqual(rejected(401));
    expect(await visit(loginAs('customer'))).toEqual(rejected(401));
    expect(await visit(await logIn())).toEqual(ADMITTED);
  });

  it.each([
    ["the guide's guard", AdminModule],
    [
      'a role mark',
      TrunklineConsoleModule.forRoot({ path: '/admin/bus', token: false, decorators: [SetMetadata('role', 'admin')] }),
    ],
  ])('%s admits only the administrators of a JWT app', async (_title, mounted) => {
    const { visit } = await startApp(platform, { imports: [passport, mounted], providers: login });
    expect(await visit({}, '/admin/bus')).toEqual(rejected(401));
    expect(await visit(loginAs('customer'), '/admin/bus')).toEqual(rejected(403));
    expect(await visit(loginAs('admin'), '/admin/bus')).toEqual(ADMITTED);
  });

  it.each([
    ['limits the console', [], rejected(429)],
    ['skips a console with SkipThrottle()', [SkipThrottle()], ADMITTED],
  ])('ThrottlerGuard %s', async (_title, decorators, expected) => {
    const { visit, logIn } = await startApp(platform, {
      imports: [
        ThrottlerModule.forRoot([{ ttl: 60_000, limit: 10 }]),
        TrunklineConsoleModule.forRoot({ token: true, decorators }),
      ],
      providers: globalGuards(ThrottlerGuard),
    });
    const session = await logIn();
    for (let round = 0; round < 5; round++) await visit(session);
    expect(await visit(session)).toEqual(expected);
  });
});
