import { ConnectionWindow } from './session/connection-window.js';

/** The random tokens of NATS libraries have 22 or more characters. */
const tokenLengthMin = 20;
const INBOX_TOKEN = /\.(\w{1,64})~\w{1,64}$/;

/**
 * Returns the token that identifies a client's connection, or null if the request of a watch has none.
 *
 * A node cannot see the broker's connections. However, NATS libraries receive all replies below one
 * random token per connection, and append one token per request. The broker replaces the reply subject
 * of a request from another account, so metad's clients also end their inboxes with `<token>~<watch>`.
 */
export function connectionTokenOf(
  replySubject: string,
  inbox: unknown,
  namespace: string,
): string | null {
  const tokens = replySubject.split('.');
  const ofReply = tokens.length > 2 && tokens[0] !== '_R_' ? tokens.at(-2) : undefined;
  const ofInbox = typeof inbox === 'string' ? INBOX_TOKEN.exec(inbox)?.[1] : undefined;
  const isToken = (token = ''): boolean => token.length >= tokenLengthMin && token !== namespace;
  return [ofReply, ofInbox].find(isToken) ?? null;
}

/** Holds the window of each client connection for as long as the connection has a watch on this node. */
export class ConnectionWindows {
  private readonly byToken = new Map<string, { window: ConnectionWindow; watches: number }>();

  acquire(token: string): ConnectionWindow {
    const entry = this.byToken.get(token) ?? { window: new ConnectionWindow(), watches: 0 };
    this.byToken.set(token, entry);
    entry.watches += 1;
    return entry.window;
  }

  release(token: string): void {
    const entry = this.byToken.get(token);
    if (entry === undefined) return;
    entry.watches -= 1;
    if (entry.watches === 0) this.byToken.delete(token);
  }
}
