import type { CallHandler, ExecutionContext, NestInterceptor } from '@nestjs/common';
import { map, type Observable } from 'rxjs';
import { parseJson } from '@metad/foundation';
import { encodeJson } from '@metad/contract/requests';
import { incomingRequestOf } from './incoming-request-of.js';

/**
 * Copies each reply into a plain object that an application's interceptors may safely modify. The
 * original reply is either a JSON string or shares objects with the state machine. This interceptor
 * must run closest to the controller.
 */
export class ReplyCopyInterceptor implements NestInterceptor {
  intercept(context: ExecutionContext, next: CallHandler): Observable<unknown> {
    if (incomingRequestOf(context) === undefined) return next.handle();
    return next.handle().pipe(map((reply): unknown => parseJson(encodeJson(reply))));
  }
}
