import { describe, expect, it } from '@jest/globals';
import { ttlMsDefault } from '../coordination/check-options.js';
import { renewalsPerTtl } from '../coordination/lease-renewer.js';
import { natsOptionsOf } from './nats-options.js';

describe("the options of the client's connection", () => {
  it.each([
    [{ servers: 'nats://a, nats://b:1,' }, { servers: ['a', 'b:1'] }],
    [{ servers: ['a,b', '::1'] }, { servers: ['a', 'b', '::1'] }],
    [{ nats: { servers: 'a,b' } }, { servers: ['a', 'b'] }],
    [{ servers: '' }, { servers: [] }],
    [{ servers: 'NATS://a/path' }, { servers: ['NATS://a/path'] }],
    [{ servers: 'nats://a,tls://b' }, { tls: {} }],
    [{ servers: 'a,nats://u:p%2C@b' }, { user: 'u', pass: 'p,' }],
    [
      { servers: 'nats://u:p@a', nats: { user: 'v', pass: 'q' } },
      { user: 'v', pass: 'q' },
    ],
    [{ nats: { maxPingOut: 1 } }, { pingInterval: 10_000, maxPingOut: 1 }],
  ])('follow from %j', (given, expected) => {
    expect(natsOptionsOf(given)).toMatchObject(expected);
  });

  it.each(['nats://a nats://b', 'nats://a;nats://b', 'a:port', 'ws://a', 'nats://'])(
    'do not accept the address %s',
    (url) => {
      expect(() => natsOptionsOf({ servers: ['a', url] })).toThrow('broker address 2 must be');
    },
  );

  it('repeat the last credentials if an asynchronous authenticator fails, and pass its signal', async () => {
    const signal = new AbortController().signal;
    const authenticator = async (nonce, given) => {
      if (nonce === 'second') throw new Error('the file is missing');
      return { auth_token: String(given === signal) };
    };
    const [wrapped] = natsOptionsOf({ nats: { authenticator } }).authenticator;
    expect(await wrapped('first', signal)).toEqual({ auth_token: 'true' });
    expect(await wrapped('second', signal)).toEqual({ auth_token: 'true' });
  });

  it('detect a frozen broker within one renewal period of a default lease', () => {
    const { pingInterval = NaN, maxPingOut = NaN } = natsOptionsOf({});
    expect(pingInterval * (maxPingOut + 1)).toBeLessThan(ttlMsDefault / renewalsPerTtl);
  });
});
