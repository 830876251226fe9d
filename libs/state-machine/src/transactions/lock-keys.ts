/**
 * Finds the partition keys that an entry needs. One key covers everything that a rule reads: a
 * record shares it with its parent, its children and the records that its `unique` compares.
 */
import type { JsonRecordData } from '@metad/eventsourcing';
import { keyFieldsOf, partitionKeyOf } from '@metad/kinds';
import {
  hasSteps,
  isReadOnlyStep,
  SET_RECORD_COMMAND_NAME,
  type KindRegistry,
  type RequestStep,
} from '@metad/kinds/rules';
import {
  REWRITE_COMMAND_NAME,
  stepsOfRewrite,
  type RewriteData,
} from '../kind-change/rewrite-command.js';
import {
  claimRouting,
  SYNC_CLAIMS_COMMAND_NAME,
  type SyncClaimsData,
} from '../unique-values/claims.js';
import type { PrepareEntryPayload } from './transaction-entries.js';

/** Returns null if the kind is unknown or the id lacks the kind's form. */
export function lockKeyOfRecord(
  registry: KindRegistry,
  kind: string,
  namespace: string,
  id: string,
): string | null {
  const declaration = registry.kind(kind)?.declaration;
  if (declaration === undefined) return null;
  return partitionKeyOf(declaration, namespace, keyFieldsOf(declaration, id) ?? {});
}

export function lockKeysOfCommand(
  registry: KindRegistry,
  namespace: string,
  command: string,
  data: JsonRecordData,
): string[] {
  if (command === SYNC_CLAIMS_COMMAND_NAME) {
    const { kind, ids } = data as SyncClaimsData;
    return [...new Set(ids.flatMap((id) => lockKeyOfRecord(registry, kind, namespace, id) ?? []))];
  }
  if (command === REWRITE_COMMAND_NAME)
    return lockKeysOfSteps(registry, namespace, stepsOfRewrite(data as RewriteData));
  const steps = hasSteps(registry, command)
    ? (data['commands'] as RequestStep[])
    : [{ command, data }];
  return lockKeysOfSteps(registry, namespace, steps);
}

export const lockKeysOfPrepare = (registry: KindRegistry, payload: PrepareEntryPayload): string[] =>
  'claims' in payload
    ? [...new Set(payload.claims.map((claim) => claimRouting(claim).key))]
    : lockKeysOfSteps(registry, payload.namespace, payload.commands);

/** A step whose kind has been removed has no key. It is rejected without reading a record. */
export function lockKeysOfSteps(
  registry: KindRegistry,
  namespace: string,
  steps: readonly RequestStep[],
): string[] {
  const keys = new Set<string>();
  for (const { command, data } of steps) {
    const key =
      isReadOnlyStep(command) || command === SET_RECORD_COMMAND_NAME
        ? lockKeyOfRecord(registry, data['kind'] as string, namespace, data['id'] as string)
        : registry.command(command)?.definition.routing(namespace, data).key;
    if (typeof key === 'string') keys.add(key);
  }
  return [...keys];
}
