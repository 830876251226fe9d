import { MetadError } from '@metad/contract';
import type { Request, Response } from 'express';

const pathCharsMax = 200;

/** Sends a JSON body. */
export function sendJson(response: Response, body: string, status = 200): void {
  response.status(status).type('application/json');
  if (status === 503) response.setHeader('Retry-After', '1');
  // The rest of an oversized body has not been read, so the connection cannot be reused.
  if (status === 413) response.setHeader('Connection', 'close');
  response.send(body);
}

/**
 * Sends a JSON error response directly, for middleware that rejects a request before Nest sees it.
 */
export const sendJsonError = (response: Response, error: MetadError): void =>
  sendJson(response, JSON.stringify(error.toBody()), error.status);

/** Returns the NOT_FOUND error for a request whose method and path match no route. */
export const routeNotFoundError = ({ method, path }: Request): MetadError =>
  new MetadError('NOT_FOUND', `no ${method} on ${path.slice(0, pathCharsMax)}; see /docs`);
