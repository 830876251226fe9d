import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { MetadError } from '@metad/contract';
import { isInFinalRewrite, replacesDefault } from '@metad/kinds/rules';
import { findBlockingRecords } from '../records/constraint-violations.js';
import { machine, partitionWith, reservation, resultOf } from '../testing/control-plane.js';
import { EMPTY_RAFT_CONFIG, type StateMachineHarness } from '../testing/state-machine-harness.js';

const amount = { type: 'integer', min: 0 };
const consuming = { ...amount, consumes: 'freeCpu' };
const lifecycle = { reconciled: true, finalizers: ['cloud'] };
const job = {
  kind: 'job',
  about: 'Jobs',
  key: reservation.key,
  parent: reservation.parent,
  ...lifecycle,
  fields: reservation.fields,
};
const DECLARATIONS = [
  machine,
  { ...machine, ...lifecycle },
  { ...machine, fields: { cpu: amount } },
  {
    ...machine,
    fields: {
      cpu: amount,
      limit: { ...amount, default: 6 },
      freeCpu: { type: 'integer', remainderOf: 'limit' },
    },
  },
  ...[reservation, job].flatMap((kind) => [
    kind,
    { ...kind, fields: { cpu: amount } },
    ...[1, 3].map((size) => ({
      ...kind,
      fields: { cpu: consuming, overhead: { ...consuming, default: size } },
    })),
  ]),
];

const command = fc
  .record({
    verb: fc.constantFrom('Put', 'Put', 'Put', 'Patch', 'Delete', 'Finalize'),
    kind: fc.constantFrom('Machine', 'Reservation', 'Reservation', 'Job', 'Job'),
    parent: fc.constantFrom('m1', 'm1', 'm2'),
    name: fc.constantFrom('a', 'b'),
    cpu: fc.nat(7),
    expires: fc.boolean(),
  })
  .map(({ verb, kind, parent, name, cpu, expires }) => ({
    command: verb + kind,
    data: {
      machine: parent,
      ...(kind !== 'Machine' && { name }),
      ...(verb === 'Finalize' && { finalizer: 'cloud' }),
      ...(['Put', 'Patch'].includes(verb) && { cpu: kind === 'Machine' ? 2 * cpu : cpu }),
      ...(verb === 'Put' && kind === 'Reservation' && expires && { ttlMs: 1_000 }),
    },
  }));

const step = fc.record({
  action: fc.constantFrom(
    'send',
    'send',
    'send',
    'send',
    'batch',
    'dryRun',
    'expire',
    'undo',
    'import',
    'declare',
    'commitKind',
    'settle',
    'snapshot',
  ),
  commands: fc.array(command, { minLength: 1, maxLength: 3 }),
  pick: fc.nat(1_000),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function perform(
  log: StateMachineHarness,
  { action, commands, pick }: Step,
): Promise<unknown> {
  const history = log.applied.flatMap(({ changes }) => changes);
  const { kind, namespace, key: id, before, after } = history[pick % history.length]!;
  switch (action) {
    case 'send':
      return resultOf(log.send(commands[0]!.command, commands[0]!.data));
    case 'batch':
      return resultOf(log.send('Batch', { commands }));
    case 'dryRun':
      return resultOf(
        log.machine.dryRun(
          'prod',
          'Batch',
          { commandId: log.freshId(), data: { commands } },
          log.stamp(),
        ),
      );
    case 'expire':
      log.now += 10_000;
      return log.expire() > 0;
    case 'undo':
      return resultOf(
        log.send('SetRecord', { kind, id, data: before?.value ?? null }, { namespace }),
      );
    case 'import':
      return resultOf(
        log.send(
          'SetRecord',
          { kind, id, data: (after ?? before)?.value },
          { namespace: 'copy', expect: { absent: true } },
        ),
      );
    case 'declare':
      try {
        return log.kinds({ type: 'ApplyKind', written: DECLARATIONS[pick % DECLARATIONS.length]! });
      } catch (error) {
        if (error instanceof MetadError) return error.code;
        throw error;
      }
    case 'commitKind':
      return commitWithoutRewrite(log);
    case 'settle':
      return log.settleKinds();
    case 'snapshot': {
      const image = log.machine.capture();
      await log.machine.restore(
        { index: image.index, term: log.term, conf: EMPTY_RAFT_CONFIG },
        image.chunks(),
      );
      return image.release();
    }
  }
}

/** Puts a pending declaration into effect, so that later steps meet records before their rewrite. */
function commitWithoutRewrite(log: StateMachineHarness): boolean {
  const { applied, registry } = log.machine.kinds;
  const pending = applied.find((one) => one.next && !isInFinalRewrite(one));
  if (pending === undefined) return false;
  const { kind, generation } = pending;
  const definition = registry.kind(kind)!;
  if (replacesDefault(definition.declaration, definition.next!.declaration)) return false;
  if ([...findBlockingRecords(log.machine, definition)].some(Boolean)) return false;
  log.kinds({ type: 'SettleKind', kind, generation, refused: null });
  return true;
}

/** Recomputes every remainder from the records as clients see them. */
function expectExactRemainders({ machine: partition }: StateMachineHarness): void {
  const fieldsOf = (kind: string) => partition.kinds.registry.kind(kind)!.declaration.fields;
  const remainder = fieldsOf('machine')['freeCpu'];
  if (remainder?.type !== 'integer') return;
  const records = [...partition.records.records()].map(({ kind, namespace, key }) =>
    partition.lookup(kind, namespace, key)!,
  );
  for (const parent of records.filter(({ kind }) => kind === 'machine')) {
    let free = parent.value[remainder.remainderOf!] as number;
    for (const { kind, namespace, value } of records) {
      if (namespace !== parent.namespace || value['machine'] !== parent.key) continue;
      for (const [name, field] of Object.entries(fieldsOf(kind)))
        if ('consumes' in field) free -= value[name] as number;
    }
    expect(free).toBeGreaterThanOrEqual(0);
    if (!partition.kinds.applied.some(isInFinalRewrite)) expect(parent.value['freeCpu']).toBe(free);
  }
}

it('keeps every remainder equal to its capacity minus its children', async () => {
  const seen = new Set<string>();
  const property = fc.asyncProperty(
    fc.array(step, { minLength: 40, maxLength: 80, size: 'max' }),
    async (steps) => {
      const log = partitionWith(machine, reservation, job);
      for (const name of ['m1', 'm2']) log.send('PutMachine', { machine: name, cpu: 10 });
      for (const one of steps) {
        seen.add(`${one.action} ${String(await perform(log, one))}`);
        expectExactRemainders(log);
      }
      log.settleKinds();
      expectExactRemainders(log);
      expect(log.replay().digest()).toBe(log.machine.digest());
    },
  );
  await fc.assert(property, { numRuns: 60, endOnFailure: true });
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'send capacity',
      'batch applied',
      'undo applied',
      'import applied',
      'expire true',
      'commitKind true',
    ]),
  );
});
