import { randomUUID } from 'node:crypto';
import { KEYS, recordsOf, splitKey } from '../model.js';
import type { Step, World } from '../step.js';

export const RECORD_STEPS: readonly Step[] = [
  { name: 'write', lane: 'state', weight: 12, choices: KEYS, run: writeRecord },
  { name: 'delete', lane: 'state', weight: 3, choices: KEYS, run: deleteRecord },
  {
    name: 'change-kind',
    lane: 'state',
    weight: 3,
    run: (world) => applyKind(world, [world.deployment.newName('field')]),
  },
  {
    name: 'hold-handler',
    lane: 'handler',
    weight: 2,
    run: ({ deployment }) => deployment.holdHandler(),
  },
];

/** Declares the kind `note`, with more optional fields than it had before. */
export function applyKind({ deployment, model }: World, newFields: string[]): Promise<void> {
  return model.update(async ({ addedFields }) => {
    addedFields.push(...newFields);
    const added = addedFields.map((field) => [field, { type: 'text', optional: true }]);
    const fields = { text: { type: 'text' }, ...Object.fromEntries(added) };
    const written = { kind: 'note', about: 'A text', key: ['name'], fields };
    await deployment.until('the kind is applied', () =>
      deployment.admin('kind.apply', { written }),
    );
  });
}

function writeRecord(world: World, key: string): Promise<void> {
  return sendChange(world, key, world.model.newValue(key));
}

export async function deleteRecord(world: World, key: string): Promise<void> {
  if (!(key in recordsOf(world.model.state))) await writeRecord(world, key);
  await sendChange(world, key, null);
}

function sendChange({ deployment, model }: World, key: string, value: string | null) {
  return model.update(async ({ changes, addedFields }) => {
    const { namespace, name } = splitKey(key);
    const client = deployment.cluster.client.in(namespace);
    const [commandId, sentAt] = [randomUUID(), Date.now()];
    // A write sets every field, so it is rejected if the kind has lost one.
    const fields = Object.fromEntries(['text', ...addedFields].map((field) => [field, value]));
    const { position } = await deployment.until(`the change of ${key} is acknowledged`, () =>
      value === null
        ? client.command('DeleteNote', { name }, { commandId })
        : client.command('PutNote', { name, ...fields }, { commandId }),
    );
    const [partition, index] = position.split('.').slice(2).map(Number);
    changes.push({ key, value, commandId, sentAt, partition, index, history: 'kept' });
  });
}
