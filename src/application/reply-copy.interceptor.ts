import type { CallHandler, ExecutionContext, NestInterceptor } from '@nestjs/common';
import { map, type Observable } from 'rxjs';
import { encodeJson } from '../transport/json-text.js';
import { incomingRequestOf } from './incoming-request-of.js';

/**
 * Gives an application's interceptors each reply as a plain object that they may modify. The
 * original is either encoded JSON or shares objects with the state machine. This interceptor must
 * be the innermost one.
 */
export class ReplyCopyInterceptor implements NestInterceptor {
  intercept(context: ExecutionContext, next: CallHandler): Observable<unknown> {
    if (incomingRequestOf(context) === undefined) return next.handle();
    return next.handle().pipe(map((reply): unknown => JSON.parse(encodeJson(reply))));
  }
}
