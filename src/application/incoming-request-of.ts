import type { ExecutionContext } from '@nestjs/common';
import { HttpRequest } from '../http/http-request.js';
import type { IncomingRequest } from '../transport/incoming-request.js';

/** Returns the protocol request behind a context, or undefined for other HTTP routes. */
export const incomingRequestOf = (context: ExecutionContext): IncomingRequest | undefined =>
  context.getType() === 'rpc'
    ? context.switchToRpc().getContext<IncomingRequest>()
    : HttpRequest.of(context.switchToHttp().getRequest());
