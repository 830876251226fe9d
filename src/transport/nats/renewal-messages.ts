import type { Msg } from '@nats-io/transport-node';

type Message = Pick<Msg, 'subject' | 'data'>;

/** The requests of a list share their message, which is searched only once. */
const results = new WeakMap<Message, boolean>();

/**
 * Returns true if a message may contain a command that `isRenewal` accepts. Clients before release 0.7 send
 * renewals in one list with other commands. The function searches the text, because a node under overload
 * has no time to parse it. A false result is certain unless the JSON escapes letters.
 */
export function mayContainRenewal(message: Message): boolean {
  let result = results.get(message);
  if (result === undefined) results.set(message, (result = search(message)));
  return result;
}

function search({ subject, data }: Message): boolean {
  const body = Buffer.from(data.buffer, data.byteOffset, data.length);
  const names = (command: string): boolean =>
    subject.includes(`.${command}`) || body.includes(`"${command}`);
  if (names('RenewInstances')) return true;
  return body.includes('"fence"') && (names('_AcquireLock') || names('Claim'));
}
