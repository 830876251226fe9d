import { DEFAULT_API_LIMITS } from '@metad/contract';
import type { JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import { z } from 'zod';
import { keyFieldsOf, partitionKeyOf } from '../index.js';
import type { CommandDefinition, KindDefinition } from './kind.js';
import type { KindRegistry, RegisteredCommand } from './registry/kind-registry.js';
import { createFastObjectValidator } from './plain-data.js';

/**
 * Name of the batch step that tests a precondition on a record and writes nothing. The name is in
 * lower case so that it cannot clash with the command of a kind, which begins with a capital.
 */
export const CHECK_STEP_NAME = 'check';

/** Name of the transaction step that returns a record as the earlier steps left it. */
export const GET_STEP_NAME = 'get';

export const isReadOnlyStep = (name: unknown): boolean =>
  name === CHECK_STEP_NAME || name === GET_STEP_NAME;

interface CheckStepData {
  readonly kind: string;
  readonly id: string;
}

/** Returns the check step for the kind that `data` names, or null if there is no such kind. */
export function findCheckStep(
  registry: KindRegistry,
  data: JsonRecordData,
): RegisteredCommand | null {
  const kind = registry.kind(data['kind'] as string);
  return kind === null ? null : checkStepOf(kind);
}

/** Returns the get step for the kind that `data` names, or null if there is no such kind. */
export function findGetStep(
  registry: KindRegistry,
  data: JsonRecordData,
): RegisteredCommand | null {
  const check = findCheckStep(registry, data);
  return check && { ...check, definition: { ...check.definition, name: GET_STEP_NAME } };
}

const checkStepOf = memoizeByObject((kind: KindDefinition): RegisteredCommand => {
  const { declaration } = kind;
  const idForm = declaration.key.map((name) => `<${name}>`).join('/');
  const { keyBytesMax } = DEFAULT_API_LIMITS;
  const hasForm = (id: string): boolean => keyFieldsOf(declaration, id) !== null;
  const idSchema = z.string().max(keyBytesMax).refine(hasForm, `must have the form ${idForm}`);
  const definition: CommandDefinition<CheckStepData> = {
    name: CHECK_STEP_NAME,
    kind: kind.kind,
    grows: false,
    plain: createFastObjectValidator({
      kind: (name) => name === kind.kind,
      id: (id) => typeof id === 'string' && id.length <= keyBytesMax && hasForm(id),
    }),
    schema: z.strictObject({ kind: z.literal(kind.kind), id: idSchema }),
    routing: (namespace, { id }) => {
      const key = partitionKeyOf(declaration, namespace, keyFieldsOf(declaration, id) ?? {});
      return { key: key ?? '', prefix: true };
    },
    recordKeys: ({ id }) => [id],
  };
  return { kind, definition };
});
