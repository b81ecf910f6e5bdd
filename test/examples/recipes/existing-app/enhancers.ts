// Global enhancers that know only HTTP.
import {
  type CallHandler,
  type CanActivate,
  type ExecutionContext,
  Injectable,
  type NestInterceptor,
  UnauthorizedException,
} from '@nestjs/common';
import { JwtService } from '@nestjs/jwt';
import * as Sentry from '@sentry/nestjs';
import { PinoLogger } from 'nestjs-pino';
import { type Observable, catchError, map, of, timeout } from 'rxjs';

export interface UserRequest {
  readonly headers: { readonly authorization?: string };
  user: string;
}

@Injectable()
export class JwtGuard implements CanActivate {
  constructor(
    private readonly jwt: JwtService,
    private readonly logger: PinoLogger,
  ) {}

  canActivate(context: ExecutionContext): boolean {
    const request = context.switchToHttp().getRequest<UserRequest>();
    const token = request.headers.authorization?.replace('Bearer ', '');
    if (token === undefined) throw new UnauthorizedException();
    request.user = this.jwt.verify<{ sub: string }>(token).sub;
    Sentry.setUser({ id: request.user });
    Sentry.setTag('requestOf', request.user);
    this.logger.assign({ user: request.user });
    return true;
  }
}

export class TimeoutInterceptor implements NestInterceptor {
  intercept(_context: ExecutionContext, next: CallHandler): Observable<unknown> {
    return next.handle().pipe(timeout(120_000));
  }
}

export class EnvelopeInterceptor implements NestInterceptor {
  intercept(_context: ExecutionContext, next: CallHandler<unknown>): Observable<unknown> {
    return next.handle().pipe(
      map((data) => ({ data })),
      catchError((error: Error) => of({ error: error.message })),
    );
  }
}
