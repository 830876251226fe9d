import { checkServerIdentity } from 'node:tls';
import { expect, it } from '@jest/globals';
import { acceptBrokerAddresses } from './broker-identity.js';

it.each([
  ['localhost', 'IP Address:10.0.0.1', true],
  ['localhost', 'DNS:localhost', true],
  ['localhost', 'IP Address:10.0.0.2', false],
  ['localhost', 'DNS:nats-2', false],
  ['nats-2', 'DNS:nats-2', true],
  ['nats-2', 'IP Address:10.0.0.1', false],
])('checks the name %s against a certificate for %s', (host, subjectaltname, isAccepted) => {
  const options = acceptBrokerAddresses(['10.0.0.1:4222', 'nats-2'], checkServerIdentity);
  const error = options.checkServerIdentity(host, { subject: {}, subjectaltname });
  expect(error === undefined).toBe(isAccepted);
});
