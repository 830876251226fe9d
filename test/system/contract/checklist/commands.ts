import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { partitions, type Bench } from './bench.js';
import { replyOf, type Answer, type Fields } from './wire.js';

const inMs = (ms: number): string => new Date(Date.now() + ms).toISOString();
const position = expect.stringMatching(/^m1\.\w+\.[1-4]\.\d+$/);
const typed = (...types: string[]): unknown =>
  types.map((type) => expect.objectContaining({ type }));
const versionOf = (reply: Fields): number => Number(reply['version']);

/** Defines the command tests. They use namespace `orders` to leave the sample unchanged. */
export function commandsChapter(bench: () => Bench): void {
  const done = (name: string, data: Fields, more: Fields = {}): Promise<Fields> =>
    bench().wire.done(name, data, more, 'orders');
  const refused = async (name: string, data: Fields, more: Fields = {}) =>
    (await bench().wire.command(name, { data, ...more }, 'orders')).error;

  describe('commands', () => {
    it('place and change a tenant, and evict it only when it has no resources', async () => {
      const place = { tenantId: 'c1', cell: 'eu-1', node: 'n', tier: 'gold', labels: { a: 'b' } };
      const placed = await done('PlaceTenant', place);
      const { version } = placed;
      expect(placed).toEqual({
        outcome: 'applied',
        version: expect.any(Number),
        position,
        events: [{ type: 'TenantPlaced', data: place }],
        record: expect.objectContaining({ kind: 'tenant', data: place, version }),
      });
      const same = await done('PlaceTenant', place);
      expect(same).toMatchObject({ outcome: 'noop', version, events: [] });
      const changed = await done('PlaceTenant', { ...place, cell: 'us-1' });
      expect(versionOf(changed)).toBeGreaterThan(versionOf(placed));
      const resource = { tenantId: 'c1', resourceId: 'r' };
      await done('AssignResource', { ...resource, node: 'n' });
      expect(await refused('EvictTenant', { tenantId: 'c1' })).toMatchObject({
        code: 'RULE_VIOLATED',
      });
      await done('ReleaseResource', resource);
      expect(await done('EvictTenant', { tenantId: 'c1' })).toMatchObject({ record: null });
    });

    it('assign a resource, transfer its ownership with a higher fence, and release it', async () => {
      const id = { tenantId: 'c2', resourceId: 'r' };
      const assign = { ...id, node: 'n1', type: 'db', labels: { zone: 'z' } };
      const assigned = await done('AssignResource', assign);
      const { version } = assigned;
      expect(assigned).toMatchObject({ record: { version, data: assign } });
      expect(await done('AssignResource', assign)).toMatchObject({ outcome: 'noop', version });
      const moved = await done('AssignResource', { ...assign, node: 'n2' });
      expect(versionOf(moved)).toBeGreaterThan(versionOf(assigned));
      const claim = { ...id, owner: 'me', ttlMs: 3_600_000 };
      const claimed = await done('ClaimOwnership', claim);
      expect(claimed).toMatchObject({ fence: expect.any(Number), record: { owner: 'me' } });
      // A renewal keeps the fence.
      expect(await done('ClaimOwnership', claim)).toMatchObject({ fence: claimed['fence'] });
      expect(await refused('ClaimOwnership', { ...id, owner: 'you' })).toMatchObject({
        code: 'ALREADY_OWNED',
        details: { owner: 'me', record: { owner: 'me' } },
      });
      expect(await refused('ReleaseResource', id)).toMatchObject({ code: 'ALREADY_OWNED' });
      const handOn = { ...id, from: 'me', to: 'you', ttlMs: 3_600_000 };
      const handed = await done('TransferOwnership', handOn);
      expect(Number(handed['fence'])).toBeGreaterThan(Number(claimed['fence']));
      expect(await refused('TransferOwnership', handOn)).not.toBeNull();
      expect(await refused('ReleaseOwnership', { ...id, owner: 'me' })).not.toBeNull();
      await done('ReleaseOwnership', { ...id, owner: 'you' });
      await done('ClaimOwnership', { ...id, owner: 'me' });
      const gone = await done('ReleaseResource', id, { expect: { owner: 'me' } });
      expect(gone).toMatchObject({ record: null, events: typed('ResourceReleased') });
    });

    it('register, renew and deregister instances, and report unknown instance ids', async () => {
      const id = { service: 'c3', instanceId: 'i' };
      const register = {
        ...id,
        address: '10.0.0.1',
        port: 80,
        zone: 'z',
        tags: ['a'],
        ttlMs: 3_600_000,
        metadata: { build: '7' },
      };
      const { version, record } = await done('RegisterInstance', register);
      expect(record).toMatchObject({ version, data: register });
      const renewal = { service: 'c3', instanceIds: ['i', 'ghost'] };
      const renewed = await done('RenewInstances', renewal);
      expect(renewed['events']).toEqual([
        { type: 'InstancesRenewed', data: { service: 'c3', renewed: 1, unknown: ['ghost'] } },
      ]);
      const kept = await bench().wire.query(
        'ListInstances',
        { params: { service: 'c3' } },
        'orders',
      );
      expect(replyOf(kept)['items']).toMatchObject([{ version, data: register }]);
      expect(await done('DeregisterInstance', id)).toMatchObject({ record: null });
    });

    it('keep a shard map complete through splits, merges and moves', async () => {
      const map = 'c4';
      const shards = [{ shardId: 'a', start: 0, end: 2 ** 32, node: 'n1' }];
      const holes = [{ ...shards[0], end: 7 }];
      const create = { map, keyspace: 'hash', shards };
      expect(await refused('CreateShardMap', { ...create, shards: holes })).toMatchObject({
        code: 'RULE_VIOLATED',
      });
      await done('CreateShardMap', create);
      await done('SplitShard', { map, shardId: 'a', at: 1_000, newShardId: 'b', node: 'n2' });
      const moved = await done('MoveShard', { map, shardId: 'b', node: 'n3', replicas: ['n1'] });
      const shardsOf = ({ record }: Fields) => (record as { data: Fields }).data['shards'];
      expect(shardsOf(moved)).toMatchObject([
        { shardId: 'a', start: 0, end: 1_000 },
        { shardId: 'b', start: 1_000, end: 2 ** 32, node: 'n3' },
      ]);
      const merged = await done('MergeShards', { map, into: 'a', from: 'b' });
      expect(shardsOf(merged)).toMatchObject([{ shardId: 'a', end: 2 ** 32 }]);
      expect(await done('DropShardMap', { map })).toMatchObject({ record: null });
    });

    it('put and remove routes, and reject two with the same match and priority', async () => {
      const route = {
        table: 'c5',
        routeId: 'r1',
        match: { host: 'a.example' },
        priority: 5,
        targets: [{ backend: 'b', weight: 1 }],
      };
      await done('PutRoute', route);
      expect(await refused('PutRoute', { ...route, routeId: 'r2' })).toMatchObject({
        code: 'RULE_VIOLATED',
      });
      const targets = [{ backend: 'b', weight: 0 }];
      expect(await refused('PutRoute', { ...route, targets })).toMatchObject({
        code: 'RULE_VIOLATED',
      });
      expect(await done('RemoveRoute', { table: 'c5', routeId: 'r1' })).toMatchObject({
        outcome: 'applied',
      });
    });

    it('take effect together as a batch, or not at all', async () => {
      const step = (resourceId: string, more: Fields = {}) => ({
        command: 'AssignResource',
        data: { tenantId: 'c6', resourceId, node: 'n' },
        ...more,
      });
      const both = await done('Batch', { commands: [step('a'), step('b')] });
      expect(both).toMatchObject({ outcome: 'applied', events: { length: 2 } });
      const half = [step('c'), step('a', { expect: { absent: true } })];
      expect(await refused('Batch', { commands: half })).toMatchObject({
        code: 'PRECONDITION_FAILED',
      });
      const params = { tenantId: 'c6', resourceId: 'c' };
      const looked = await bench().wire.query(
        'GetResource',
        { params, consistency: 'linearizable' },
        'orders',
      );
      expect(looked.error?.code).toBe('NOT_FOUND');
      const many = Array.from({ length: 1_001 }, (_, at) => step(`m${at}`));
      expect(await refused('Batch', { commands: many })).toMatchObject({ code: 'TOO_LARGE' });
      expect(await done('Batch', { commands: many.slice(1) })).toMatchObject({
        outcome: 'applied',
      });
      const apart = Array.from({ length: 8 }, (_, at) => ({
        command: 'PlaceTenant',
        data: { tenantId: `apart-${at}`, cell: 'x' },
      }));
      expect(await refused('Batch', { commands: apart })).toMatchObject({
        code: 'CROSS_PARTITION',
      });
    });
  });

  describe('the envelope of a command', () => {
    const data = { tenantId: 'e1', resourceId: 'r', node: 'n' };

    it.each([
      ['version', null, 9, 'VERSION_CONFLICT'],
      ['exists', true, false, 'PRECONDITION_FAILED'],
      ['node', 'n', 'other', 'PRECONDITION_FAILED'],
    ])('supports a precondition on %s', async (name, right, wrong, code) => {
      const id = { ...data, resourceId: `expects-${name}` };
      const created = await done('AssignResource', id, { expect: { absent: true } });
      const expected = { [name]: right ?? created['version'] };
      const changed = await done('AssignResource', { ...id, type: 'x' }, { expect: expected });
      const { version } = changed;
      expect(versionOf(changed)).toBeGreaterThan(versionOf(created));
      const refusal = name === 'exists' ? { absent: true } : { [name]: wrong };
      const error = await refused('AssignResource', id, { expect: refusal });
      expect(error).toMatchObject({ code, details: { version, record: { data: { type: 'x' } } } });
    });

    it('makes every retry safe', async () => {
      const commandId = randomUUID();
      const mine = { ...data, resourceId: 'retried' };
      const first = await done('AssignResource', mine, { commandId });
      const again = await done('AssignResource', mine, { commandId });
      expect(again).toEqual({ ...first, outcome: 'duplicate' });
      const other = { ...mine, node: 'other' };
      expect(await refused('AssignResource', other, { commandId })).toMatchObject({
        code: 'COMMAND_ID_REUSED',
      });
    });

    it('supports a dry run that changes nothing', async () => {
      const mine = { ...data, resourceId: 'tried' };
      expect(await done('AssignResource', mine, { dryRun: true })).toMatchObject({
        outcome: 'applied',
        record: { data: { node: 'n' } },
      });
      const expected = { dryRun: true, expect: { exists: true } };
      expect(await refused('AssignResource', mine, expected)).toMatchObject({
        code: 'PRECONDITION_FAILED',
      });
      expect(await done('AssignResource', mine, { expect: { absent: true } })).toMatchObject({
        outcome: 'applied',
      });
    });

    it('omits the events and the record if the request asks for a brief reply', async () => {
      const mine = { ...data, resourceId: 'terse' };
      expect(await done('AssignResource', mine, { brief: true })).toMatchObject({
        outcome: 'applied',
        version: expect.any(Number),
        brief: true,
        events: [],
        record: null,
      });
      expect(await done('AssignResource', mine, { brief: false })).toMatchObject({
        outcome: 'noop',
        record: { data: { node: 'n' } },
      });
    });

    it('enforces a deadline in log time, and rejects one beyond the deduplication window', async () => {
      const mine = { ...data, resourceId: 'dated' };
      expect(await done('AssignResource', mine, { deadline: inMs(3_600_000) })).toMatchObject({
        outcome: 'applied',
      });
      expect(await refused('AssignResource', mine, { deadline: inMs(-1_000) })).toMatchObject({
        code: 'DEADLINE_EXCEEDED',
        definite: true,
      });
      const error = await refused('AssignResource', mine, { deadline: inMs(25 * 3_600_000) });
      expect(error?.details['faults']).toEqual([expect.objectContaining({ field: 'deadline' })]);
    });

    it('is rejected with a list of all invalid fields', async () => {
      const { wire } = bench();
      const { error } = await wire.ask('cmd.prod.AssignResource', {
        commandId: 'x',
        data: {},
        expect: 7,
        deadline: 'soon',
        meta: { actor: 7 },
        dryRun: 'no',
        colour: 1,
      });
      const fields = (error!.details['faults'] as { field: string }[]).map(({ field }) => field);
      expect(fields.sort()).toEqual([
        'colour',
        'commandId',
        'deadline',
        'dryRun',
        'expect',
        'meta.actor',
      ]);
    });

    it('can be sent directly to a partition leader, with the names in the body', async () => {
      const { wire } = bench();
      const body = { namespace: 'orders', command: 'PlaceTenant', commandId: randomUUID() };
      const place = { ...body, data: { tenantId: 'led', cell: 'x' } };
      /** Sends a request to a partition, retrying until the partition has a leader. */
      const ask = (subject: string, body: Fields): Promise<Answer> =>
        eventually(`an answer of ${subject}`, async () => {
          const answer = await wire.askOnce(subject, body);
          return (answer.error === null || answer.error.code === 'PARTITION_MOVED') && answer;
        });
      const answers = await Promise.all(
        Array.from({ length: partitions }, (_, at) => ask(`p.${at + 1}.cmd`, place)),
      );
      expect(answers.map(({ error }) => error?.code ?? 'done').sort()).toEqual([
        'PARTITION_MOVED',
        'PARTITION_MOVED',
        'PARTITION_MOVED',
        'done',
      ]);
      const at = answers.findIndex(({ reply }) => reply !== null) + 1;
      const asked = { namespace: 'orders', query: 'GetTenant', params: { tenantId: 'led' } };
      const looked = await ask(`p.${at}.query`, { ...asked, consistency: 'linearizable' });
      expect(replyOf(looked)['item']).toMatchObject({ data: { cell: 'x' } });
      const other = (at % partitions) + 1;
      const strayed = [await ask(`p.${other}.query`, asked), answers[other - 1]];
      expect(strayed[0]?.error).toMatchObject({ code: 'PARTITION_MOVED' });
      expect(strayed[0]?.error?.details).toEqual(strayed[1]?.error?.details);
    });
  });
}
