// The kinds of the simulation, and a serial model of them that shares no code with metad.
import type { StoredRecord } from '@metad/eventsourcing';
import { toPascalCase } from '@metad/kinds';
import type { RequestStep } from '@metad/kinds/rules';
import { machine, reservation } from '@metad/state-machine/testing';

export const NAMESPACE = 'prod';
export const MACHINE_CPU = 8;

/** Every write stores a tag that no other write has. */
const tag = { type: 'text' };

export const noteKind = (max: number) => ({
  kind: 'note',
  about: 'A record whose kind keeps changing',
  key: ['name'],
  fields: { tag, size: { type: 'integer', max } },
});

/** The first records lack the defaults of later revisions, so a rewrite would change them. */
export const userKind = (isUnique: boolean, revision: number) => ({
  kind: 'user',
  about: 'A record whose value is unique at times',
  key: ['name'],
  fields: {
    tag,
    login: { type: 'text', optional: true },
    ...Object.fromEntries(
      Array.from({ length: revision }, (_, at) => [`extra${at}`, { type: 'integer', default: 0 }]),
    ),
  },
  ...(isUnique && { uniqueInNamespace: ['login'] }),
});

export const KINDS = [
  { ...machine, owner: true, fields: { ...machine.fields, tag } },
  { ...reservation, fields: { ...reservation.fields, tag } },
  {
    kind: 'account',
    about: 'A record with a unique value',
    key: ['name'],
    fields: { tag, email: { type: 'text', optional: true } },
    uniqueInNamespace: [['email']],
  },
  noteKind(2),
];

/** Adds commands that have the effects of a put on an existing record, of a creating put and of a delete. */
export function withDeclaredCommands(written) {
  const name = toPascalCase(written.kind);
  const fields = Object.entries({
    ...written.fields,
    ...(written.ttl && { ttlMs: { type: 'integer', optional: true } }),
  }).filter(([, field]) => !('remainderOf' in field));
  const input = Object.fromEntries(
    fields.map(([field, { type, optional }]) => [field, { type, ...(optional && { optional }) }]),
  );
  const set = Object.fromEntries(
    fields.map(([field, { optional }]) => [
      field,
      optional ? `has(input.${field}) ? input.${field} : null` : `input.${field}`,
    ]),
  );
  const commands = {
    [`Replace${name}`]: { input, set, event: `${name}Replaced` },
    [`Add${name}`]: { effect: 'create', input, set, event: `${name}Added` },
    [`Retire${name}`]: { effect: 'delete', event: `${name}Retired` },
  };
  return { ...written, commands };
}

/** The kinds that may have declared commands. Their declarations never change. */
export const COMMANDED_KINDS = ['machine', 'reservation', 'account', 'plan', 'order'];

export const isDeclaredStep = ({ command }: Step) => /^(Replace|Add|Retire)/.test(command);

const named = (kind: string, fields = {}) => ({
  kind,
  about: 'A referrer or a target',
  key: ['name'],
  fields: { tag, ...fields },
});

/** An order always refers to a plan. A ticket refers to a zone at times. */
export const ticketKind = (refers: boolean) => ({
  ...named('ticket', { zone: { type: 'id', optional: true } }),
  ...(refers && { references: [{ kind: 'zone', by: ['zone'] }] }),
});

export const REFERENCE_KINDS = [
  named('plan'),
  {
    ...named('order', { plan: { type: 'id', optional: true } }),
    ttl: 'optional',
    references: [{ kind: 'plan', by: ['plan'] }],
  },
  ticketKind(false),
  named('zone'),
];

export interface Step extends RequestStep {
  /** The step's record, as `<kind>/<id>`. */
  readonly name: string;
}

type Value = Readonly<Record<string, unknown>>;
export type ModelState = ReadonlyMap<string, Value>;

export const nameOf = ({ kind, key }: Pick<StoredRecord, 'kind' | 'key'>) => `${kind}/${key}`;

/** Formats what identifies the state of a record, for comparing the model with metad. */
export const describeValue = (value: Value | undefined) =>
  JSON.stringify([value?.['tag'], value?.['owner']]);

export const describeRecord = (record: StoredRecord | null | undefined) =>
  describeValue({ ...record?.value, owner: record?.ownership?.owner });

export const reservedCpu = (state: ModelState, machineName: unknown) =>
  [...state]
    .filter(([name, value]) => name.startsWith('reservation/') && value['machine'] === machineName)
    .reduce((sum, [, value]) => sum + Number(value['cpu']), 0);

/** Returns the state after the steps and what they read, or null if they must be rejected. */
export function runSerially(before: ModelState, steps: readonly Step[]) {
  const state = new Map(before);
  const reads: string[] = [];
  for (const { name, command, data, expect = {} } of steps) {
    const value = state.get(name);
    if (Object.entries(expect).some(([field, wanted]) => value?.[field] !== wanted)) return null;
    if (command === 'get') reads.push(describeValue(value));
    if (command.startsWith(value === undefined ? 'Replace' : 'Add')) return null;
    if (/^(Put|Replace|Add)/.test(command)) state.set(name, { ...data, owner: value?.['owner'] });
    if (command.startsWith('Claim')) state.set(name, { ...value, owner: data['owner'] });
    if (/^(Delete|Retire)/.test(command) && !state.delete(name)) return null;
    if (reservedCpu(state, data['machine']) > MACHINE_CPU) return null;
  }
  return hasDuplicates(state, 'email') ? null : { state, reads };
}

/** Lists the records that name a missing target. A referring field has the name of its target's kind. */
export const danglingRecords = (state: ModelState, targetKinds: readonly string[]) =>
  [...state].filter(([, value]) =>
    targetKinds.some((kind) => kind in value && !state.has(`${kind}/${value[kind]}`)),
  );

export function hasDuplicates(state: ModelState, field: string) {
  const values = [...state.values()].flatMap((value) => value[field] ?? []);
  return new Set(values).size < values.length;
}
