import { isExplicitRenewal, mayDescribeRenewal } from '@metad/contract';
import { isObject, parseJson } from '@metad/foundation';
import type { Msg } from '@nats-io/transport-node';

type Message = Pick<Msg, 'data'>;

/**
 * Returns true if a message is a renewal, or a list with one. `command` is the name in the subject,
 * if the subject has one.
 */
export function containsRenewal({ data }: Message, command = ''): boolean {
  const text = Buffer.from(data.buffer, data.byteOffset, data.length).toString('latin1');
  if (!mayDescribeRenewal(command, text)) return false;
  try {
    return [parseJson(text)].flat().some((body) => isRenewalBody(body, command));
  } catch {
    // The command's handler reports a malformed body.
    return false;
  }
}

function isRenewalBody(body: unknown, commandInSubject: string): boolean {
  if (!isObject(body)) return false;
  // Nest's `ClientProxy` wraps the request in a packet.
  if ('pattern' in body) return isRenewalBody(body['data'], commandInSubject);
  const { command = commandInSubject, data, expect } = body;
  return (
    typeof command === 'string' && isExplicitRenewal(command || commandInSubject, data, expect)
  );
}

const results = new WeakMap<Message, boolean>();

/** Like `containsRenewal`, but examines a list only once for all of its requests. */
export function listContainsRenewal(message: Message): boolean {
  let result = results.get(message);
  if (result === undefined) results.set(message, (result = containsRenewal(message)));
  return result;
}
