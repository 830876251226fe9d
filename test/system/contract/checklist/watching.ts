import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { connect, createInbox, type Msg } from '@nats-io/transport-node';
import { eventually } from '../../../fixtures/eventually.js';
import { inboxPrefix, type Bench } from './bench.js';
import { HandWatch } from './hand-watch.js';
import { replyOf, Wire, type Fields } from './wire.js';

const RECORD_FIELDS = { version: expect.any(Number), createdAt: expect.any(String) };
const positionText = /^m1\.\w+\.\d+\.\d+$/;
const joinedText = /^m1\.\w+\.\d+\.\d+(,\d+\.\d+){3}$/;

/** Defines the watch tests. Each uses its own namespace, so it sees no changes of other tests. */
export function watchingChapter(bench: () => Bench): void {
  const watch = (namespace: string, from: string, filter: Fields = {}): Promise<HandWatch> =>
    new HandWatch(bench().wire, namespace).open(from, filter);
  const assign = async (namespace: string, resourceId: string, node: string, more: Fields = {}) => {
    const data = { tenantId: 'w', resourceId, node };
    return String((await bench().wire.done('AssignResource', data, more, namespace))['position']);
  };

  describe('a watch', () => {
    it('from now delivers every change, with the previous record and the actor', async () => {
      const watcher = await watch('w-now', 'now');
      expect(watcher.opened).toMatchObject({ position: expect.stringMatching(joinedText) });
      const commandId = randomUUID();
      const meta = { actor: 'suite', reason: 'a "test"' };
      const created = await assign('w-now', 'r1', 'n1', { commandId, meta });
      const moved = await assign('w-now', 'r1', 'n2');
      const id = { tenantId: 'w', resourceId: 'r1' };
      await bench().wire.done('ReleaseResource', id, {}, 'w-now');
      const [first, second, third] = await watcher.changes(3);
      expect(first).toEqual({
        event: 'change',
        type: 'ResourceAssigned',
        kind: 'resource',
        namespace: 'w-now',
        id: 'w/r1',
        data: { ...id, node: 'n1', labels: {} },
        position: created,
        commandId,
        record: expect.objectContaining({
          ...RECORD_FIELDS,
          data: { ...id, node: 'n1', labels: {} },
        }),
        previous: expect.stringMatching(positionText),
        ...meta,
        time: expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
      });
      expect(second).toMatchObject({
        before: first?.['record'],
        record: { data: { node: 'n2' } },
        previous: created,
        position: moved,
        actor: null,
      });
      expect(third).toMatchObject({ record: null, before: second?.['record'], previous: moved });
      watcher.leave();
    });

    it('from a snapshot delivers the records, then their position, then changes', async () => {
      await assign('w-snap', 'r1', 'n1');
      await assign('w-snap', 'r2', 'n2');
      // Any node may answer, so retry until one has applied the second write.
      const watcher = await eventually('a node that has applied both', async () => {
        const opened = await watch('w-snap', 'snapshot', { node: 'n2' });
        await opened.first('snapshot-end');
        if (opened.of('snapshot').length > 0) return opened;
        opened.leave();
        return null;
      });
      const end = await watcher.first('snapshot-end');
      expect(watcher.of('snapshot')).toEqual([
        {
          event: 'snapshot',
          record: expect.objectContaining({ ...RECORD_FIELDS, id: 'w/r2' }),
          position: expect.stringMatching(positionText),
        },
      ]);
      expect(end).toEqual({
        event: 'snapshot-end',
        position: expect.stringMatching(joinedText),
        messages: 1,
      });
      await assign('w-snap', 'r2', 'n3');
      expect(await watcher.first('change')).toMatchObject({ before: { data: { node: 'n2' } } });
      bench().ledger.note('watch', 'filter node');
      watcher.leave();
    });

    it('from a position delivers every later change', async () => {
      const seen = await watch('w-pos', 'now');
      const first = await assign('w-pos', 'r1', 'n1');
      const rest = [await assign('w-pos', 'r2', 'n1'), await assign('w-pos', 'r1', 'n2')];
      const watcher = await watch('w-pos', first);
      const changes = await watcher.changes(2);
      expect(changes.map(({ position }) => position)).toEqual(rest);
      const begun = await watch('w-pos', String(seen.opened['position']));
      await begun.changes(3);
      for (const one of [seen, watcher, begun]) one.leave();
    });

    it.each([
      ['kind', { kind: 'tenant' }, ['t1']],
      ['id', { id: 'w/r2' }, ['w/r2']],
    ])('delivers only changes that match its %s filter', async (name, filter, expected) => {
      const namespace = `w-filter-${name}`;
      const watcher = await watch(namespace, 'now', filter);
      const all = await watch(namespace, 'now');
      await assign(namespace, 'r1', 'n1');
      await bench().wire.done('PlaceTenant', { tenantId: 't1', cell: 'x' }, {}, namespace);
      await assign(namespace, 'r2', 'n1');
      await all.changes(3);
      expect((await watcher.changes(1)).map(({ id }) => id)).toEqual(expected);
      bench().ledger.note('watch', `filter ${name}`);
      for (const one of [watcher, all]) one.leave();
    });

    it.each([
      ['kind', { kind: 'resuorce' }],
      ['cell', { kind: 'resource', cell: 'eu-1' }],
      ['node', { node: '' }],
      ['tenantId', { id: 'w/r1', tenantId: 'x' }],
    ])('rejects a filter whose %s can never match', async (field, filter) => {
      const { wire, ledger } = bench();
      const request = { watchId: 'x', filter, inbox: createInbox() };
      const { error } = await wire.ask('watch.prod', request);
      const fault = { field: `filter.${field}`, reason: expect.any(String) };
      expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', details: { faults: [fault] } });
      ledger.note('watch', 'a filter that nothing passes');
    });

    it('ends when it is closed, whichever node is asked', async () => {
      const [watcher, other] = [await watch('w-close', 'now'), await watch('w-close', 'now')];
      await assign('w-close', 'r1', 'n0');
      await watcher.changes(1);
      expect(await watcher.close()).toEqual({ closed: watcher.watchId });
      await eventually('a change that it is not told', async () => {
        const [before, seen] = [watcher.messages.length, other.of('change').length];
        await assign('w-close', 'r1', `n${seen}`);
        await other.changes(seen + 1);
        return watcher.messages.length === before;
      });
      bench().ledger.note('watch', 'is closed');
      for (const one of [watcher, other]) one.leave();
    });

    it('receives periodic progress messages, and is reset only if it stops replying', async () => {
      const { silent, answering, ledger } = bench();
      expect(await answering.first('progress')).toMatchObject({
        position: expect.stringMatching(joinedText),
      });
      expect(await silent.first('reset')).toEqual({
        event: 'reset',
        reason: 'SLOW_CONSUMER',
        available: expect.stringMatching(joinedText),
      });
      ledger.note('watch', 'silence ends it');
      await assign('w-silence', 'r1', 'n1');
      await answering.changes(1);
      expect(silent.of('change')).toEqual([]);
      expect(answering.of('reset')).toEqual([]);
      ledger.note('watch', 'answers keep it alive');
      for (const one of [answering, silent]) one.leave();
    });

    it('is rejected unless its target subject is an inbox', async () => {
      const { wire, ledger } = bench();
      for (const inbox of [`${wire.prefix}.cmd.prod.PlaceTenant`, '$SYS.x', 'mine', '_INBOX.*']) {
        const { error } = await wire.ask('watch.prod', { watchId: 'x', filter: {}, inbox });
        expect(error?.details['faults']).toEqual([expect.objectContaining({ field: 'inbox' })]);
      }
      ledger.note('watch', 'inboxes alone');
    });

    it('delivers to inboxes under the configured inbox prefix', async () => {
      const { cluster, narrow, ledger } = bench();
      const nats = await connect({ servers: cluster.broker.url, inboxPrefix });
      const wire = new Wire(nats, narrow.wire.prefix, ledger);
      const watcher = await new HandWatch(wire, 'prod').open(
        'snapshot',
        {},
        createInbox(inboxPrefix),
      );
      await watcher.first('snapshot-end');
      ledger.note('watch', 'an inbox under the prefix');
      watcher.leave();
      await nats.close();
    });
  });

  describe('the event feed', () => {
    it('publishes each event on the subject of its record, with its position in a header', async () => {
      const { wire, ledger } = bench();
      const came: Msg[] = [];
      const subscription = wire.nats.subscribe(`${wire.prefix}.evt.feed.>`, {
        callback: (_error, message) => void came.push(message),
      });
      await wire.nats.flush();
      const before = replyOf(await wire.query('ListTenants', { params: {} }, 'feed'));
      const position = await assign('feed', 'r.1 *>%é', 'n1');
      const instance = { service: 'api', instanceId: 'i.1', address: 'a', port: 1, ttlMs: 60_000 };
      await wire.done('RegisterInstance', instance, {}, 'feed');
      await eventually('two events', () => came[1]);
      const subjects = came.map(({ subject }) => subject.slice(wire.prefix.length + 1));
      expect(subjects).toEqual([
        'evt.feed.resource.w.r%2E1%20%2A%3E%25%C3%A9',
        'evt.feed.instance.api.i%2E1',
      ]);
      const encoded = subjects.map((subject) => decodeURIComponent(subject.split('.')[4] ?? ''));
      expect(encoded).toEqual(['r.1 *>%é', 'i.1']);
      expect(came[0]?.headers?.get('Metad-Position')).toBe(position);
      expect(came[0]?.json()).toMatchObject({ type: 'ResourceAssigned', position, actor: null });
      ledger.note('watch', 'the event feed', 'Metad-Position', 'an id in percent-encoding');
      // Any node may answer, including one that has not yet applied the published events.
      const types = await eventually('both events to catch up with', async () => {
        const params = { after: before['position'] };
        const caught = await wire.query('Catchup', { params }, 'feed');
        const items = replyOf(caught)['items'] as Fields[];
        return items.length === 2 && items.map(({ type }) => type);
      });
      expect([...types].sort()).toEqual(['InstanceRegistered', 'ResourceAssigned']);
      ledger.note('watch', 'Catchup');
      subscription.unsubscribe();
    });
  });
}
