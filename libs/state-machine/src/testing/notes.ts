import { accept, reject } from '@metad/eventsourcing';
import type { Decider } from '@metad/eventsourcing';
import { defineKind, partitionKeyOf } from '@metad/kinds';
import { buildKindDefinition, KindRegistry } from '@metad/kinds/rules';
import { z } from 'zod';

const note = defineKind({
  kind: 'note',
  about: 'What somebody wanted to remember',
  key: ['id'],
  partitionKey: 'notes/{namespace}',
  fields: {},
  commands: { TakeNote: 'rule' },
  events: { NoteTaken: 'rule' },
});

/**
 * Test command logic whose behaviour depends on the feature level. From level 2 on, it rejects ids
 * longer than three characters.
 */
const stricter: Decider = {
  decide(_state, command, { level }) {
    const data = command.data as { readonly id: string };
    if (level >= 2 && data.id.length > 3) return reject('RULE_VIOLATED', 'note-short', 'too long');
    return accept({ type: 'NoteTaken', data });
  },
  evolve: (_value, { data }) => data,
};

/** The kinds of a simulated next release, which supports one more feature level. */
export const NEXT_RELEASE_KINDS = new KindRegistry([
  buildKindDefinition(note, {
    commands: [
      {
        name: 'TakeNote',
        kind: 'note',
        grows: true,
        schema: z.strictObject({ id: z.string() }),
        routing: (namespace, data) => ({
          key: partitionKeyOf(note, namespace, data as never) ?? '',
          prefix: true,
        }),
        recordKeys: (data) => [(data as { id: string }).id],
      },
    ],
    decider: stricter,
  }),
]);

/** The feature levels that the simulated next release supports. */
export const NEXT_RELEASE_FEATURE_LEVELS = ['notes', 'short notes'];
/** The feature levels that the simulated previous release supports. */
export const PREVIOUS_RELEASE_FEATURE_LEVELS = ['notes'];
