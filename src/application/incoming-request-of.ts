import type { ExecutionContext } from '@nestjs/common';
import { HttpRequest } from '../http/http-request.js';
import type { IncomingRequest } from '../transport/incoming-request.js';

/**
 * Returns the metad request (command, query or admin call) of a Nest execution context. Returns
 * undefined for any other HTTP route.
 */
export const incomingRequestOf = (context: ExecutionContext): IncomingRequest | undefined =>
  context.getType() === 'rpc'
    ? context.switchToRpc().getContext<IncomingRequest>()
    : HttpRequest.of(context.switchToHttp().getRequest());
