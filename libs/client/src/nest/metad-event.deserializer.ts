import { isObject, parseJson } from '@metad/foundation';
import type { ChangeMessage } from '../watch/watch-types.js';

/** A message of the event feed. It lacks the fields that only a watch has. */
export type EventFeedMessage = Omit<
  ChangeMessage,
  'before' | 'previous' | 'more' | 'ordinal' | 'left'
>;

/** Nest 10 and 11 pass the bytes of a NATS message, and Nest 12 the message. */
type NatsInput = Uint8Array | { readonly data: Uint8Array };

/** A packet of Nest's microservices. Only a request has an `id`. */
interface Packet {
  readonly pattern: unknown;
  readonly data: unknown;
  readonly id?: string;
}

const UTF8 = new TextDecoder();

/**
 * A `deserializer` for Nest's NATS transport that gives an `@EventPattern` on the event feed the
 * whole `EventFeedMessage`. Nest's default mistakes an event for one of its own packets, because both have
 * `data` and `id`, and passes on only `data`. All other messages are read as the default reads them.
 */
export class MetadEventDeserializer {
  deserialize(input: NatsInput, options?: { readonly channel?: string }): Packet {
    const body = parseJson(UTF8.decode(ArrayBuffer.isView(input) ? input : input.data));
    return isPacket(body) ? body : { pattern: options?.channel, data: body };
  }
}

function isPacket(body: unknown): body is Packet {
  if (!isObject(body)) return false;
  const isEvent = body['event'] === 'change' && typeof body['position'] === 'string';
  return body['pattern'] !== undefined || (body['data'] !== undefined && !isEvent);
}
