import type { ExecutionContext } from '@nestjs/common';
import { HttpRequest } from '../http/http-request.js';
import { IncomingRequest } from '../transport/incoming-request.js';

/**
 * Returns the metad request (command, query or admin call) of a Nest execution context. Returns
 * undefined for any other HTTP route or message pattern.
 */
export function incomingRequestOf(context: ExecutionContext): IncomingRequest | undefined {
  if (context.getType() !== 'rpc') return HttpRequest.of(context.switchToHttp().getRequest());
  const request = context.switchToRpc().getContext<unknown>();
  return request instanceof IncomingRequest ? request : undefined;
}
