import { MetadError } from '@metad/contract';
import type { Request, Response } from 'express';

const pathCharsMax = 200;

/** Sends a JSON body. Express's `send` would also hash it for an ETag, although no reply may be cached. */
export function sendJson(response: Response, body: string, status = response.statusCode): void {
  response.statusCode = status;
  response.setHeader('Content-Type', 'application/json; charset=utf-8');
  response.setHeader('Content-Length', Buffer.byteLength(body));
  if (status === 503) response.setHeader('Retry-After', '1');
  // The rest of an oversized body has not been read, so the connection cannot be reused.
  if (status === 413) response.setHeader('Connection', 'close');
  response.end(body);
}

/**
 * Sends a JSON error response directly, for middleware that rejects a request before Nest sees it.
 */
export const sendJsonError = (response: Response, error: MetadError): void =>
  sendJson(response, JSON.stringify(error.toBody()), error.status);

/** Returns the NOT_FOUND error for a request whose method and path match no route. */
export const routeNotFoundError = ({ method, path }: Request): MetadError =>
  new MetadError('NOT_FOUND', `no ${method} on ${path.slice(0, pathCharsMax)}; see /docs`);
