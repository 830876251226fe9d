import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from './testing/state-machine-harness.js';
import { applyResultToError, applyResultToReply } from './testing/reply-of.js';

const db = (resourceId: string) => ({ tenantId: 'acme', resourceId });
const assign = (resourceId: string, node = 'n1') => {
  return { command: 'AssignResource', data: { ...db(resourceId), node } };
};

const place = (tenantId: string, cell: string) => {
  return { command: 'PlaceTenant', data: { tenantId, cell } };
};
const claim = (command: string) => ({ command, data: { ...db('r1'), owner: 'a' } });

describe('a check step', () => {
  const check = (expected: object, kind = 'tenant', id = 'acme') => {
    return { command: 'check', data: { kind, id }, expect: expected };
  };
  function placed() {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.level = 3;
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    return log;
  }

  it('writes nothing, and the reply describes the last record that a command addressed', () => {
    const log = placed();
    const commands = [check({ cell: 'eu' }), assign('r1'), check({ version: 1 })];
    expect(applyResultToReply(log.send('Batch', { commands }))).toMatchObject({
      outcome: 'applied',
      version: 2,
      events: [{ type: 'ResourceAssigned' }],
      record: { id: 'acme/r1' },
    });
    expect(log.applied.at(-1)?.changes).toHaveLength(1);
    expect(log.replay().digest()).toBe(log.machine.digest());
  });

  it('sees the earlier steps, and rolls them back if it fails', () => {
    const log = placed();
    const before = log.machine.digest();
    const commands = [assign('r1'), check({ absent: true }, 'resource', 'acme/r1')];
    expect(applyResultToError(log.send('Batch', { commands }))).toMatchObject({
      code: 'PRECONDITION_FAILED',
      details: { at: 1, command: 'check', rule: 'expect-absent' },
    });
    expect(log.machine.digest()).toBe(before);
  });

  it('is a noop on its own, and a duplicate when repeated after a snapshot', async () => {
    const log = placed();
    const commandId = log.freshId();
    const send = () =>
      applyResultToReply(log.send('Batch', { commands: [check({ exists: true })] }, { commandId }));
    expect(send()).toMatchObject({ outcome: 'noop', version: 0, events: [], record: null });
    expect(send()).toMatchObject({ outcome: 'duplicate', record: null });
    expect((await log.restored()).outcomeOf('prod', commandId)).toMatchObject({ accepted: true });
  });

  it('is rejected if its kind was removed after validation', () => {
    const commands = [check({ absent: true }, 'pool', 'p')];
    expect(applyResultToError(placed().send('Batch', { commands })).code).toBe('UNKNOWN_KIND');
  });
});

describe('the removal of a record with children', () => {
  function rejectionAt(level: number) {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.level = level;
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    log.send('Batch', { commands: [assign('r1'), assign('r2')] });
    const parent = { kind: 'tenant', by: ['tenantId'] };
    const written = { kind: 'disk', about: 'Disks', key: ['tenantId', 'name'], parent, fields: {} };
    log.kinds({ type: 'ApplyKind', written });
    log.send('PutDisk', { tenantId: 'acme', name: 'd1' });
    return applyResultToError(log.send('EvictTenant', { tenantId: 'acme' }));
  }
  const message = 'tenant acme still has 3 records that belong to it; remove them first';

  it('names their kinds from level 3', () => {
    expect(rejectionAt(3)).toMatchObject({
      message: `${message} (disk: 1, resource: 2)`,
      details: { dependents: 3, children: { disk: 1, resource: 2 } },
    });
  });

  it('is rejected as before at level 2', () => {
    expect(rejectionAt(2).message).toBe(message);
    expect(rejectionAt(2).details).not.toHaveProperty('children');
  });
});

describe('a batch', () => {
  it('applies all its commands in order at one position', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    const reply = applyResultToReply(
      log.send('Batch', {
        commands: [
          { command: 'PlaceTenant', data: { tenantId: 'acme', cell: 'eu' } },
          assign('r1'),
          { command: 'ClaimOwnership', data: { ...db('r1'), owner: 'a' } },
          { ...assign('r1', 'n2'), expect: { owner: 'a', version: 3 } },
        ],
      }),
    );
    expect(reply).toMatchObject({ outcome: 'applied', version: 4, position: 'm1.c7f3.1.1' });
    expect(reply.events.map(({ type }) => type)).toEqual([
      'TenantPlaced',
      'ResourceAssigned',
      'OwnershipClaimed',
      'ResourceAssigned',
    ]);
    expect(log.applied).toHaveLength(1);
    expect(log.applied[0]?.changes.map(({ after }) => after?.version)).toEqual([1, 2, 3, 4]);
  });

  it('changes nothing when one command is rejected, and names that command', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.send('AssignResource', { ...db('r0'), node: 'n1' });
    log.send('ClaimOwnership', { ...db('r0'), owner: 'a', ttlMs: 1_000 });
    const before = log.machine.digest();
    const error = applyResultToError(
      log.send('Batch', {
        commands: [
          { command: 'ClaimOwnership', data: { ...db('r0'), owner: 'a', ttlMs: 1_000 } },
          assign('r1'),
          assign('r0', 'n2'),
          { command: 'ReleaseOwnership', data: { ...db('r0'), owner: 'a' } },
          { ...assign('r2'), expect: { exists: true } },
        ],
      }),
    );
    expect(error).toMatchObject({
      code: 'PRECONDITION_FAILED',
      details: { at: 4, command: 'AssignResource', rule: 'expect-exists' },
    });
    expect(log.machine.digest()).toBe(before);
    expect(log.machine.records.size).toBe(1);
    const record = log.machine.lookup('resource', 'prod', 'acme/r0');
    expect(record).toMatchObject({
      version: 2,
      ownership: { owner: 'a', lease: { endsAt: 1_001_000 } },
    });
    expect(log.applied.at(-1)).toMatchObject({ changes: [], rejected: 'PRECONDITION_FAILED' });
  });

  it('sees its own changes: a tenant is evicted after its last resource is released', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    log.send('AssignResource', { ...db('r1'), node: 'n1' });
    const evict = { command: 'EvictTenant', data: { tenantId: 'acme' } };
    const release = { command: 'ReleaseResource', data: db('r1') };
    expect(
      applyResultToError(log.send('Batch', { commands: [evict, release] })).details,
    ).toMatchObject({
      rule: 'removed-without-dependents',
      dependents: 1,
    });
    expect(applyResultToReply(log.send('Batch', { commands: [release, evict] })).record).toBeNull();
    expect(log.machine.records.size).toBe(0);
  });

  it('is a noop when it changes nothing, and a duplicate when repeated', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    const commandId = log.freshId();
    const commands = [assign('r1'), assign('r2')];
    const first = applyResultToReply(log.send('Batch', { commands }, { commandId }));
    expect(applyResultToReply(log.send('Batch', { commands })).outcome).toBe('noop');
    expect(applyResultToReply(log.send('Batch', { commands }, { commandId }))).toEqual({
      ...first,
      outcome: 'duplicate',
    });
  });
});

const told = ({ changes }: AppliedEntry) =>
  changes.map(({ type, key, before, after }) => {
    return `${type} ${key} ${before?.version ?? 0}→${after?.version ?? 'gone'}`;
  });

describe('a batch at feature level 2', () => {
  it('merges repeated writes of a record into one change at the position of the first', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    const commands = [place('acme', 'us'), assign('r1'), place('acme', 'uk'), assign('r1', 'n2')];
    const reply = applyResultToReply(log.send('Batch', { commands }, { level: 2 }));
    expect(told(log.applied.at(-1) as AppliedEntry)).toEqual([
      'TenantPlaced acme 1→4',
      'ResourceAssigned acme/r1 0→5',
    ]);
    expect(reply).toMatchObject({ version: 5, record: { version: 5, data: { node: 'n2' } } });
    expect(reply.events.map(({ data }) => data)).toMatchObject([{ cell: 'uk' }, { node: 'n2' }]);
    expect(
      applyResultToReply(log.send('PlaceTenant', { tenantId: 'beta', cell: 'eu' })).version,
    ).toBe(6);
  });

  it('does not merge writes across another change to the same record', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    const owned = [assign('r1'), claim('ClaimOwnership'), assign('r1', 'n2'), assign('r1', 'n3')];
    const gone = [claim('ReleaseOwnership'), { command: 'ReleaseResource', data: db('r1') }];
    log.send('Batch', { commands: [...owned, ...gone, assign('r1', 'n4')] }, { level: 2 });
    expect(told(log.applied.at(-1) as AppliedEntry)).toEqual([
      'ResourceAssigned acme/r1 0→1',
      'OwnershipClaimed acme/r1 1→2',
      'ResourceAssigned acme/r1 2→4',
      'OwnershipReleased acme/r1 4→5',
      'ResourceReleased acme/r1 5→gone',
      'ResourceAssigned acme/r1 0→7',
    ]);
  });

  it('leaves the same records as at level 1, and its changes reproduce them', () => {
    const step = fc.oneof(
      fc.tuple(fc.constantFrom('a', 'b'), fc.constantFrom('eu', 'us')).map((of) => place(...of)),
      fc.constantFrom('n1', 'n2').map((node) => assign('r1', node)),
      fc.constantFrom('ClaimOwnership', 'ReleaseOwnership').map(claim),
      fc.constant({ command: 'ReleaseResource', data: db('r1') }),
      fc.constant({ command: 'EvictTenant', data: { tenantId: 'a' } }),
    );
    const batches = fc.array(fc.array(step, { minLength: 1, maxLength: 6 }), { maxLength: 12 });
    fc.assert(
      fc.property(batches, (drawn) => {
        const logs = [1, 2].map((level) => {
          const log = new StateMachineHarness(BUILT_IN_KINDS);
          for (const commands of drawn) log.send('Batch', { commands }, { level });
          return log;
        });
        const [one, two] = logs.map(({ machine }) => machine.digest());
        expect(two).toBe(one);
        for (const { applied, machine } of logs) {
          const folded = new Map<string, StoredRecord | null>();
          for (const { kind, key, before, after } of applied.flatMap(({ changes }) => changes)) {
            expect(before).toEqual(folded.get(`${kind}/${key}`) ?? null);
            folded.set(`${kind}/${key}`, after);
          }
          const left = [...folded.values()].filter((record) => record !== null);
          expect(left).toHaveLength(machine.records.size);
          for (const record of left) {
            expect(machine.lookup(record.kind, 'prod', record.key)).toEqual(record);
          }
        }
      }),
      { numRuns: 200 },
    );
  });
});
