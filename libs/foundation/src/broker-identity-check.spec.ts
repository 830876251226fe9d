import { checkServerIdentity } from 'node:tls';
import { expect, it } from '@jest/globals';
import { BrokerIdentityCheck } from './broker-identity-check.js';

const byAddress = (address: string) => ({ host: 'localhost', isNamed: false, address });
const byName = (host: string, address: string) => ({ host, isNamed: true, address });
const announced = (peer: object) => ({ ...peer, isAnnounced: true });

/** The verdicts without and with `isStrict`. */
const VALID = ['accepted', 'accepted'];
const DOUBTFUL = ['accepted', 'refused'];
const INVALID = ['refused', 'refused'];

it.each([
  [byAddress('10.0.0.1'), 'IP Address:10.0.0.1', VALID],
  [byAddress('10.0.0.1'), 'IP Address:10.0.0.3', VALID],
  [byAddress('10.0.0.1'), 'DNS:localhost, IP Address:10.0.0.1', VALID],
  [byAddress('10.0.0.1'), 'DNS:localhost', DOUBTFUL],
  [byAddress('10.0.0.1'), 'IP Address:127.0.0.1', DOUBTFUL],
  [byAddress('10.0.0.1'), 'IP Address:10.0.0.2', INVALID],
  [byAddress('10.0.0.1'), 'DNS:nats-2', INVALID],
  [byAddress('127.0.0.1'), 'DNS:localhost', VALID],
  [byAddress('::1'), 'DNS:localhost', VALID],
  [byName('nats-2', '10.0.0.2'), 'DNS:nats-2', VALID],
  [byName('nats-2', '10.0.0.2'), 'IP Address:10.0.0.2', INVALID],
  [byName('nats-2', '10.0.0.2'), 'IP Address:10.0.0.1', INVALID],
  [byName('nats-2', '10.0.0.2'), 'DNS:localhost', INVALID],
  [announced(byAddress('10.0.0.4')), 'IP Address:10.0.0.4', VALID],
  [announced(byAddress('10.0.0.4')), 'DNS:nats-2', VALID],
  [announced(byAddress('10.0.0.4')), 'IP Address:10.0.0.5', INVALID],
  [announced(byName('nats-2', '10.0.0.4')), 'IP Address:10.0.0.4', VALID],
  [announced(byName('nats-2', '10.0.0.4')), 'DNS:localhost', INVALID],
  [announced(byName('nats-2', '10.0.0.4')), 'IP Address:127.0.0.1', INVALID],
  [announced(byName('localhost', '10.0.0.4')), 'DNS:localhost', DOUBTFUL],
])('judges %j with a certificate for %s', (peer, subjectaltname, expected) => {
  const verdicts = [false, true].map((isStrict) => {
    const check = new BrokerIdentityCheck({
      servers: ['10.0.0.1:4222', '10.0.0.3', '127.0.0.1', 'nats-2:4222'],
      checkName: checkServerIdentity,
      isStrict,
    });
    return check.verify(peer, { subject: {}, subjectaltname }) ? 'refused' : 'accepted';
  });
  expect(verdicts).toEqual(expected);
});
