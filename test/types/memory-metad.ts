// Tests the types of the kinds that MemoryMetad takes. This file is only compiled.
import type { MetadClient } from '@metad/client';
import { MemoryMetad } from '@metad/client/testing';
import { MachineKind, ReservationKind } from './control-plane-kinds.js';

const defined = await new MemoryMetad({ kinds: [MachineKind, ReservationKind] }).client('prod');
await defined.kind(MachineKind).patch({ machine: 'm1', cpu: 4 });

const NoteKind = {
  kind: 'note',
  about: 'A text',
  key: ['name'],
  partitionKey: 'kinds/note/{namespace}/{name}',
  fields: { text: { type: 'text' } },
  commands: { PutNote: 'put' },
  events: { NoteChanged: 'put' },
} as const;
const generated = await new MemoryMetad({ kinds: [NoteKind] }).client('prod');
await generated.command('PutNote', { name: 'a', text: 'b' });
// @ts-expect-error A generated declaration also types the calls with strings.
await generated.command('PutNote', { name: 'a', text: 1 });

export const clients: MetadClient[] = [defined, generated];
export const memory: MemoryMetad = new MemoryMetad<typeof NoteKind>({ kinds: [NoteKind] });
