import { X509Certificate } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { dayMs, issueCertificate, type Issued } from '../fixtures/secured/dated-certificates.js';
import { ClientAuthorityTracker } from '../../src/http/client-authority-tracker.js';
import {
  expiryTime,
  warningTime,
  withAuthorities,
} from '@metad/diagnosis/health/certificate-expiry.js';
import { ServerChain, serverChainCheckMs } from '../../src/admin/health/server-chain.js';

const parse = (...all: Issued[]) => all.map(({ cert }) => new X509Certificate(cert));
const pems = (all: readonly X509Certificate[]) => all.map((one) => one.toString());

const root = issueCertificate('root', { days: [-100, 1] });
const renewed = issueCertificate('root', { key: root.key });
const rekeyed = issueCertificate('root');
const middle = issueCertificate('middle', { issuer: root, isAuthority: true });
const leaf = issueCertificate('leaf', { issuer: middle });

describe('the warning about a certificate', () => {
  it.each([
    [1, 0.1],
    [90, 9],
    [140, 14],
    [3_650, 14],
  ])('with a life of %d days begins %d days before its end', (life, notice) => {
    const [certificate] = parse(issueCertificate('one', { days: [0, life] }));
    expect((expiryTime(certificate) - warningTime(certificate)) / dayMs).toBeCloseTo(notice, 3);
  });
});

describe('the certificates on which a chain depends', () => {
  it.each<[string, Issued[], Issued[], Issued[]]>([
    ['include its root', [leaf, middle], [rekeyed, root], [leaf, middle, root]],
    ['include a trusted intermediate', [leaf], [root, middle], [leaf, middle, root]],
    ['omit another key of the same name', [leaf, middle], [rekeyed], [leaf, middle]],
    [
      'have the later of two roots with one key',
      [leaf, middle],
      [renewed, root],
      [leaf, middle, renewed],
    ],
    [
      'have it even if the chain has the earlier',
      [leaf, middle, root],
      [root, renewed],
      [leaf, middle, renewed],
    ],
    ['are none without a chain', [], [root], []],
  ])('%s', (_, chain, authorities, expected) => {
    const found = withAuthorities(parse(...chain), parse(...authorities));
    expect(pems(found)).toEqual(pems(parse(...expected)));
  });
});

describe("a server's chain", () => {
  it('is fetched hourly, at every check before a warning, and again after a failure', async () => {
    const [certificate] = parse(leaf);
    let [fetches, isDown] = [0, false];
    const chain = new ServerChain(() => {
      fetches += 1;
      return isDown ? Promise.reject(new Error('down')) : Promise.resolve([certificate]);
    });
    const fetchesAt = async (...times: number[]) => {
      fetches = 0;
      for (const time of times) await chain.check(time, chain.certificates);
      return fetches;
    };
    expect(await fetchesAt(0, 60_000, 3_599_000)).toBe(1);
    isDown = true;
    expect(await fetchesAt(3_600_000, 3_660_000)).toBe(2);
    expect(chain.certificates).toEqual([certificate]);
    isDown = false;
    const before = warningTime(certificate) - serverChainCheckMs;
    expect(await fetchesAt(before - 600_000, before - 540_000)).toBe(1);
    expect(await fetchesAt(before, before + 60_000)).toBe(2);
  });
});

describe('an authority for client certificates', () => {
  it('is in use while a client is connected, and for a day afterwards', () => {
    let now = 0;
    const authorities = parse(root, rekeyed);
    const tracker = new ClientAuthorityTracker(
      () => authorities,
      () => now,
    );
    const [client] = parse(issueCertificate('client', { issuer: root }));
    const connect = (authorized: boolean) => {
      const peer = { raw: client.raw, issuerCertificate: { raw: authorities[0].raw } };
      const socket = Object.assign(new EventEmitter(), {
        authorized,
        getPeerCertificate: () => peer,
      });
      tracker.track(socket as never);
      return socket;
    };
    connect(false);
    expect(tracker.inUse()).toEqual([]);
    const socket = connect(true);
    now += 3 * dayMs;
    expect(pems(tracker.inUse())).toEqual([root.cert]);
    socket.emit('close');
    now += dayMs - 1;
    expect(pems(tracker.inUse())).toEqual([root.cert]);
    now += 1;
    expect(tracker.inUse()).toEqual([]);
  });
});
