import { createNatsSubjectBuilders } from '@metad/contract';
import { expect, it } from '@jest/globals';
import type { StoredAuditEvent } from '@metad/diagnosis/audit/audit-event.js';
import { AuditFeed } from './audit-feed.js';

const subjects = createNatsSubjectBuilders('metad.v1');

const row = (place: number): StoredAuditEvent => ({
  id: place,
  at: 0,
  kind: 'command',
  via: 'nats',
  actor: null,
  provedBy: null,
  action: 'a',
  namespace: null,
  commandId: null,
  outcome: 'x',
  details: {},
  place,
  hash: 'h',
});

/** A fake NATS connection that records published messages and flushes when the test says so. */
class SlowBroker {
  isAway = false;
  readonly places: unknown[] = [];
  confirm: () => void = () => undefined;
  get connected() {
    return !this.isAway;
  }
  publish = (subject: string, text: unknown): void => {
    const { node, at, place } = JSON.parse(text as string) as Record<string, unknown>;
    expect([subject, node, at]).toEqual([
      subjects.audit('n1', 'command'),
      'n1',
      '1970-01-01T00:00:00.000Z',
    ]);
    if (place === 13) throw new Error('too large');
    this.places.push(place);
  };
  flush = () => new Promise<void>((resolve) => (this.confirm = resolve));
}

it('skips and counts rows instead of buffering them while the broker is slow or unreachable', async () => {
  const broker = new SlowBroker();
  const feed = new AuditFeed('n1', broker, broker, subjects);
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  feed.take([row(1), row(2)]);
  feed.take([row(3)]);
  expect(feed.counts).toEqual({ sent: 0, skipped: 1 });
  broker.confirm();
  await settled();
  feed.take([row(4)]);
  broker.confirm();
  await settled();
  broker.isAway = true;
  feed.take([row(5)]);
  broker.isAway = false;
  feed.take([row(13)]);
  await settled();
  feed.take([row(14)]);
  expect(broker.places).toEqual([1, 2, 4, 14]);
  expect(feed.counts).toEqual({ sent: 3, skipped: 3 });
});
