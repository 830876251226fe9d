// The scenarios that wrote the golden files of `cluster-histories.system.spec.ts` at feature level 5.
import { expect } from '@jest/globals';
import { machine } from '@metad/state-machine/testing';
import type { RecordingCluster } from './recording-cluster.js';

const names = ['a', 'b', 'c', 'd', 'e'];
const integer = { type: 'integer', min: 0, default: 0 };
const childOf = (kind, ...by) => ({ key: [...by, 'name'], parent: { kind, by, required: true } });
const steps = (...pairs) => ({
  commands: pairs.map(([command, data, more]) => ({ command, data, ...more })),
});

export const CASCADING_KINDS = [
  {
    kind: 'drive',
    about: 'Drives',
    apiGroup: 'storage.example.org',
    key: ['drive'],
    fields: { size: integer },
    reconciled: true,
    finalizers: ['disk'],
    cascade: true,
    lastError: true,
  },
  { kind: 'folder', about: 'Folders', ...childOf('drive', 'drive'), cascade: true },
  { kind: 'file', about: 'Files', ...childOf('folder', 'drive', 'folder'), owner: true },
];

async function references(cluster: RecordingCluster) {
  const plain = { kind: 'site', about: 'Sites', key: ['name'], fields: { plan: { type: 'id' } } };
  const site = { ...plain, references: [{ kind: 'plan', by: ['plan'] }] };
  await cluster.declare({ kind: 'plan', about: 'Plans', key: ['name'] }, plain);
  for (const name of ['free', 'paid', 'spare']) await cluster.send('PutPlan', { name });
  for (const name of names) await cluster.send('PutSite', { name, plan: 'free' });
  await cluster.send('PutSite', { name: 'a', plan: 'none' });
  await cluster.change(site, ['a']);
  await cluster.send('PutSite', { name: 'a', plan: 'free' });
  await cluster.declare(site);
  // A restore of this backup removes the reference.
  await cluster.finishStep('site', () => cluster.backUp());
  await cluster.finishStep('site');

  const retried = { commandId: '00000000-0000-4000-8000-100000000000' };
  const putDangling = () =>
    cluster.send('PutSite', { name: 'f', plan: 'none' }, 'reference-exists', retried);
  await putDangling();
  cluster.afterNextEntry(() => cluster.capture());
  await cluster.send('PutSite', { name: 'b', plan: 'paid' });
  await putDangling();
  for (const name of ['f', 'g']) await cluster.send('PutSite', { name, plan: 'free' });
  await cluster.send('DeletePlan', { name: 'paid' }, 'in-use');
  // A restore of this backup aborts the deletion.
  cluster.afterNextEntry(() => cluster.backUp());
  await cluster.send('DeletePlan', { name: 'spare' });
  await cluster.send(
    'Transaction',
    steps(['DeletePlan', { name: 'paid' }], ['DeleteSite', { name: 'b' }]),
  );
  await cluster.change(plain);
  await cluster.send('DeletePlan', { name: 'free' });
}

async function deletions(cluster: RecordingCluster) {
  const drive = { drive: 'd' };
  const file = (name) => ({ ...drive, folder: 'f', name });
  const lastError = { message: 'no disk', at: '2026-01-01T00:00:00.000Z', attempts: 1 };
  await cluster.declare(...CASCADING_KINDS);
  await cluster.send('PutDrive', drive);
  await cluster.send('PatchDrive', { ...drive, lastError });
  await cluster.send('PutDrive', drive, 'noop');
  await cluster.send('PatchDrive', { ...drive, size: 1 });
  await cluster.send('PatchDrive', { ...drive, lastError });
  const { generation } = cluster.find('drive', 'd');
  await cluster.send('PatchDrive', { ...drive, observedGeneration: generation });
  expect(cluster.find('drive', 'd')).not.toHaveProperty('lastError');

  await cluster.send('PutFolder', { ...drive, name: 'f' });
  for (const name of ['a', 'b']) await cluster.send('PutFile', file(name));
  await cluster.send('ClaimFile', { ...file('a'), owner: 'editor' });
  await cluster.send('DeleteDrive', drive, 'applied', { ifExists: true });
  await cluster.send('PutFolder', { ...drive, name: 'late' }, 'being-deleted');
  await cluster.send('PatchDrive', { ...drive, size: 2 }, 'being-deleted');
  const { deletingAt } = cluster.find('drive', 'd');
  await cluster.send('PatchDrive', { ...drive, size: 2 }, 'applied', { expect: { deletingAt } });
  await cluster.send('PatchDrive', { ...drive, lastError: { ...lastError, reconciler: 'dns' } });
  await cluster.capture();
  await cluster.sweep();
  await cluster.backUp();
  await cluster.send(
    'FinalizeDrive',
    { ...drive, finalizer: '_children' },
    'removed-without-dependents',
  );
  await cluster.send('ReleaseFile', { ...file('a'), owner: 'editor' });
  await cluster.sweep();
  await cluster.send('FinalizeDrive', { ...drive, finalizer: 'disk' });
  await cluster.send('DeleteDrive', drive, 'record-exists');
  await cluster.send('DeleteDrive', drive, 'noop', { ifExists: true, expect: { version: 1 } });
  await cluster.send(
    'Batch',
    steps(['DeleteDrive', drive, { ifExists: true }], ['PutDrive', drive]),
  );
}

async function ancestorsAndChecks(cluster: RecordingCluster) {
  const taskKind = (cpu, more = {}) => ({
    kind: 'task',
    about: 'Tasks',
    ...childOf('vm', 'machine', 'vm'),
    fields: { cpu: { ...integer, ...cpu } },
    ...more,
  });
  const consumes = 'machine.freeCpu';
  const checked = taskKind(
    { consumes, checks: { grows: { rule: 'self > oldSelf' } } },
    { checks: { even: { rule: 'self.cpu % 2 == 0', message: 'must be even' } } },
  );
  const task = (vm) => ({ machine: 'm', vm, name: 't' });
  const put = (vm, cpu, result?) => cluster.send('PutTask', { ...task(vm), cpu }, result);
  await cluster.declare(
    machine,
    { kind: 'vm', about: 'Guests', ...childOf('machine', 'machine') },
    taskKind({}),
  );
  await cluster.send('PutMachine', { machine: 'm', cpu: 10 });
  for (const name of ['a', 'b']) {
    await cluster.send('PutVm', { machine: 'm', name });
    await put(name, 6);
  }
  await cluster.change(taskKind({ consumes }), ['m']);
  await put('b', 1);
  await cluster.change(taskKind({ consumes }));
  await cluster.change(checked, ['m/b/t']);
  await put('b', 2);
  await cluster.change(checked);
  await put('b', 3, 'check');
  await cluster.capture();
  await put('a', 4, 'check');
  await put('b', 6, 'capacity');
  await put('b', 4);
  await cluster.send('DeleteTask', task('a'));
  expect(cluster.find('machine', 'm').freeCpu).toBe(6);
  await cluster.backUp();
}

async function computedFields(cluster: RecordingCluster) {
  const disk = (fields, more = {}) => ({
    kind: 'disk',
    about: 'Disks',
    key: ['name'],
    fields: { zone: { type: 'text', optional: true }, ...fields },
    ...more,
  });
  const expanded = disk({
    gb: { type: 'integer', from: "int(self.size.find('[0-9]+'))" },
    size: { type: 'text', from: "string(self.gb) + 'Gi'" },
  });
  await cluster.declare(disk({ gb: { type: 'integer' } }));
  for (const name of names) await cluster.send('PutDisk', { name, gb: 1, zone: 'eu' });
  await cluster.declare(expanded);
  await cluster.settle('disk', { reason: 'the change was cancelled', records: [], count: 0 });
  await cluster.declare(expanded);
  await cluster.finishStep('disk');
  await cluster.capture();
  await cluster.send('PutDisk', { name: 'a', gb: 2 }, 'applied', { knownFields: ['gb'] });
  await cluster.send('PatchDisk', { name: 'b', size: '3Gi' });
  await cluster.send('PatchDisk', { name: 'b', size: 'large' }, 'computed-field');
  await cluster.backUp();
  await cluster.finishStep('disk');
  await cluster.change(disk({ size: { type: 'text' } }, { dropped: ['gb'] }));
  expect(cluster.find('disk', 'a')).toEqual({ name: 'a', size: '2Gi', zone: 'eu' });
}

async function replacedClaims(cluster: RecordingCluster) {
  const set = (name, email) => ['SetRecord', { kind: 'note', id: name, data: { name, email } }];
  for (const email of ['w', 'x', 'y']) await cluster.send('PutNote', { name: 'a', email });
  await cluster.send('PutNote', { name: 'b', email: 'z' });
  cluster.afterNextEntry(() => cluster.capture());
  await cluster.send('SetRecord', steps(set('a', 'z'), set('b', 'y')));
  await cluster.send('SetRecord', steps(set('a', 'v'), set('c', 'y')), 'unique');
  await cluster.backUp();
}

export const LEVEL_5_SCENARIOS = {
  references,
  deletions,
  'ancestors-and-checks': ancestorsAndChecks,
  'computed-fields': computedFields,
  'replaced-claims': replacedClaims,
};
