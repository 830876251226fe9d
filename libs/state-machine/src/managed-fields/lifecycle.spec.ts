import { describe, expect, it } from '@jest/globals';
import { validateCommand } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '../command-codec.js';
import { partitionWith, resultOf, workload } from '../testing/control-plane.js';

const web = { name: 'web' };
const status = { address: '10.0.0.1' };
const disk = {
  kind: 'disk',
  about: 'Disks',
  key: ['name', 'disk'],
  parent: { kind: 'workload', by: ['name'] },
  fields: { size: { type: 'integer', optional: true } },
};

function withWorkload(kind: Record<string, unknown> = workload) {
  const log = partitionWith(kind, disk);
  const send = (command: string, data = {}, expected?: Record<string, unknown>) =>
    resultOf(log.send(command, { ...web, ...data }, expected && { expect: expected }));
  send('PutWorkload', { cpu: 1, status });
  return {
    log,
    send,
    stored: () => log.machine.lookup('workload', 'prod', 'web')?.value,
    set: (data: object | null) =>
      resultOf(
        log.send('SetRecord', { kind: 'workload', id: 'web', data: data && { ...web, ...data } }),
      ),
    finalize: (...names: string[]) =>
      names.map((finalizer) => send('FinalizeWorkload', { finalizer })),
  };
}

describe('a reconciled record', () => {
  it('gets a new generation only when its desired state changes', () => {
    const { send, stored } = withWorkload();
    send('PatchWorkload', { status: { address: 'b' }, observedGeneration: 1 });
    send('ClaimWorkload', { owner: 'a' });
    expect(stored()).toMatchObject({ generation: 1, observedGeneration: 1 });
    send('PutWorkload', {
      cpu: 2,
      generation: 9,
      observedGeneration: 9,
      deletingAt: '2030-01-01T00:00:00Z',
      finalizers: [],
    });
    expect(stored()).toEqual({
      ...web,
      cpu: 2,
      status: { address: 'b' },
      generation: 4,
      observedGeneration: 1,
    });
    send('PatchWorkload', { status: null, observedGeneration: null });
    expect(stored()).toEqual({ ...web, cpu: 2, generation: 4 });
  });

  it('keeps its status, not the default, in a put that omits it', () => {
    const fields = { ...workload.fields, status: { type: 'json', default: {} } };
    const { send, stored } = withWorkload({ ...workload, fields });
    expect(send('PutWorkload', { cpu: 1 })).toBe('noop');
    send('PutWorkload', { cpu: 1, status: 'up' });
    expect(stored()).toMatchObject({ status: 'up', generation: 1 });
  });

  it('needs a required status only when it is created', () => {
    const { log, send } = withWorkload({
      ...workload,
      fields: { ...workload.fields, status: { type: 'json' } },
    });
    const data = { ...web, cpu: 2 };
    expect(() =>
      validateCommand(log.machine.kinds.registry, 'prod', 'PutWorkload', { data }, () => 1),
    ).not.toThrow();
    expect([send('PutWorkload', data), send('PutWorkload', { ...data, name: 'new' })]).toEqual([
      'applied',
      'record-fits',
    ]);
  });

  it('takes no managed field but observedGeneration in a patch', () => {
    const { registry } = withWorkload().log.machine.kinds;
    const patch = (data: object) => () =>
      validateCommand(registry, 'prod', 'PatchWorkload', { data: { ...web, ...data } }, () => 1);
    expect(patch({ observedGeneration: 1 })).not.toThrow();
    for (const data of [{ generation: 1 }, { deletingAt: null }, { finalizers: [] }])
      expect(patch(data)).toThrow('is managed by metad');
  });

  it('passes size limits and quotas when only managed fields change', () => {
    const { log, send, finalize } = withWorkload();
    const growthOf = (data: object) =>
      log.machine.dryRun(
        'prod',
        'PatchWorkload',
        { commandId: log.freshId(), data: { ...web, ...data } },
        log.stamp(),
      ).grownBytes;
    expect([
      growthOf({ observedGeneration: 1 }),
      growthOf({ observedGeneration: 1, cpu: 10 }),
    ]).toEqual([0, 1]);
    log.settings({ recordBytesMax: 1 });
    expect([
      send('PatchWorkload', { observedGeneration: 1 }),
      send('DeleteWorkload'),
      ...finalize('dns'),
    ]).toEqual(['applied', 'applied', 'applied']);
  });

  it('keeps its status and managed fields in an undo', () => {
    const { set, stored } = withWorkload();
    const past = { status: { address: 'old' }, generation: 7, observedGeneration: 7 };
    expect([set({ ...past, cpu: 1 }), set({ ...past, cpu: 2 })]).toEqual(['noop', 'applied']);
    expect(stored()).toEqual({ ...web, cpu: 2, status, generation: 2 });
  });

  it('keeps its generation in a restore, and repeats none of the lost history', () => {
    const { log, send, stored } = withWorkload();
    send('ClaimWorkload', { owner: 'a' });
    log.commit(encodeJsonLogEntry('incarnation', log.stamp(), { versionsSkipped: 100 }));
    expect(stored()).toMatchObject({ generation: 1 });
    send('PatchWorkload', { cpu: 2 });
    expect(stored()).toMatchObject({ generation: 104 });
  });

  it.each(['PatchWorkload', 'DeleteWorkload'])('gets a missing generation from %s', (command) => {
    const { reconciled: _reconciled, finalizers: _finalizers, ...plain } = workload;
    const { log, send, stored } = withWorkload(plain);
    log.kinds({ type: 'ApplyKind', written: workload });
    log.kinds({
      type: 'SettleKind',
      kind: 'workload',
      generation: log.machine.kinds.generation,
      refused: null,
    });
    expect(stored()).not.toHaveProperty('generation');
    send(command);
    expect(stored()).toMatchObject({ status, generation: 2 });
  });
});

describe('a deletion with finalizers', () => {
  it('begins once, and ends with the last finalizer', () => {
    const { log, send, stored, finalize } = withWorkload();
    expect(finalize('dns')).toEqual(['not-being-deleted']);
    expect([
      send('DeleteWorkload'),
      ...finalize('dns', 'dns', 'typo'),
      send('DeleteWorkload'),
    ]).toEqual(['applied', 'applied', 'noop', 'known-finalizer', 'noop']);
    expect(stored()).toMatchObject({
      generation: 2,
      deletingAt: new Date(log.now).toISOString(),
      finalizers: ['cloud'],
    });
    expect(finalize('cloud', 'cloud')).toEqual(['applied', 'record-exists']);
    send('PutWorkload', { cpu: 1 });
    expect(send('PatchWorkload', { status }, { generation: 1 })).toBe('expect-field');
  });

  it("allows only changes of the status, and metad's own rewrites", () => {
    const { log, send, stored } = withWorkload();
    send('DeleteWorkload');
    for (const command of ['PutWorkload', 'PatchWorkload']) {
      expect([
        send(command, { cpu: 2 }),
        send(command, { cpu: 1, status: { address: command } }),
      ]).toEqual(['being-deleted', 'applied']);
    }
    const before = stored();
    log.kinds({
      type: 'ApplyKind',
      written: {
        ...workload,
        fields: { ...workload.fields, tier: { type: 'text', default: 'a' } },
      },
    });
    expect(send('PatchWorkload')).toBe('applied');
    log.kinds({ type: 'ApplyKind', written: workload });
    log.settleKinds();
    expect(stored()).toEqual(before);
  });

  it('accepts no new child, and waits for the existing ones', () => {
    const { send, finalize } = withWorkload();
    send('PutDisk', { disk: 'a' });
    send('DeleteWorkload');
    expect([send('PutDisk', { disk: 'b' }), send('PutDisk', { disk: 'a', size: 1 })]).toEqual([
      'being-deleted',
      'applied',
    ]);
    expect(finalize('dns', 'cloud')).toEqual(['applied', 'removed-without-dependents']);
    send('DeleteDisk', { disk: 'a' });
    expect(finalize('cloud')).toEqual(['applied']);
  });

  it('checks the owner only at its beginning', () => {
    const { send, stored, finalize } = withWorkload();
    send('ClaimWorkload', { owner: 'a' });
    expect([send('DeleteWorkload'), send('DeleteWorkload', {}, { owner: 'a' })]).toEqual([
      'removed-unowned',
      'applied',
    ]);
    expect(send('TransferWorkload', { from: 'a', to: 'b' })).toBe('applied');
    finalize('cloud', 'dns');
    expect(stored()).toBeUndefined();
  });

  it('is begun by an undo, and can be undone or erased only when it has finished', () => {
    const { log, set, stored, finalize } = withWorkload();
    const scope = { namespace: 'prod', kind: 'workload', key: 'web' };
    const erase = () => log.commit(encodeJsonLogEntry('erase', log.stamp(), { scope, now: false }));
    expect([set(null), set(null), set({ cpu: 1 })]).toEqual(['applied', 'noop', 'being-deleted']);
    expect(erase()).toMatchObject({ existingRecords: 1 });
    const past = stored()!;
    finalize('cloud', 'dns');
    expect(erase()).toMatchObject({ existingRecords: 0 });
    set(past);
    expect(stored()).toEqual({ ...web, cpu: 1, status, generation: 5 });
  });

  it.each([true, false])(
    'is skipped only if the kind is removed with its records (%s)',
    (withRecords) => {
      const { log, send, stored } = withWorkload();
      log.kinds({ type: 'RemoveKind', kind: 'disk', withRecords: false });
      log.settleKinds();
      log.kinds({ type: 'RemoveKind', kind: 'workload', withRecords });
      expect(send('DeleteWorkload')).toBe('applied');
      expect(stored() === undefined).toBe(withRecords);
    },
  );

  it('cannot begin while a finalizer is being removed', () => {
    const { log, send, stored } = withWorkload();
    log.kinds({ type: 'ApplyKind', written: { ...workload, finalizers: ['dns'] } });
    expect(send('DeleteWorkload')).toBe('finalizer-being-removed');
    log.settleKinds();
    send('DeleteWorkload');
    expect(stored()).toMatchObject({ finalizers: ['dns'] });
  });
});
