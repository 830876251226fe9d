/**
 * Express and the NATS client parse the bodies for an application's controllers with the global
 * `JSON.parse`, which `serve()` does not repair. Only a body that this version of Node may misread is
 * parsed with `parseJson` instead, so an application's wrapper sees all the others.
 */
import type { RawBodyRequest } from '@nestjs/common';
import { IncomingRequestDeserializer } from '@nestjs/microservices';
import type { Msg } from '@nats-io/transport-node';
import type { NextFunction, Request, Response } from 'express';
import { mayHaveEscapedKey, mayMisreadEscapedKeys, parseJson } from '@metad/foundation';

const isFaultyNode = mayMisreadEscapedKeys(process.versions.node);
const UTF8 = new TextDecoder();
const OTHER_CHARSET = /charset="?utf-(?!8)/i;

/** Returns the text of a body that `JSON.parse` may misread, and otherwise null. */
function findAffectedText(body: Uint8Array): string | null {
  if (!isFaultyNode || !body.includes('\\'.charCodeAt(0))) return null;
  const text = UTF8.decode(body);
  return mayHaveEscapedKey(text) ? text : null;
}

/** A middleware that must directly follow Express's JSON parser, with Nest's option `rawBody`. */
export function correctEscapedKeys(
  request: RawBodyRequest<Request>,
  _response: Response,
  next: NextFunction,
): void {
  const { rawBody, headers } = request;
  const isUtf8 = rawBody !== undefined && !OTHER_CHARSET.test(headers['content-type'] ?? '');
  const text = isUtf8 ? findAffectedText(rawBody) : null;
  if (text !== null) request.body = parseJson(text);
  next();
}

/** Replaces Nest's `NatsRequestJSONDeserializer`. */
export class EscapedKeyDeserializer extends IncomingRequestDeserializer {
  override deserialize(
    message: Msg,
    options?: Record<string, unknown>,
  ): ReturnType<IncomingRequestDeserializer['deserialize']> {
    const text = findAffectedText(message.data);
    return super.deserialize(text === null ? message.json() : parseJson(text), options);
  }
}
