// A command that took effect may be invalid when it is retried, because its kind has changed. A rejection
// would tell the caller that the command had no effect, so its id is looked up first.
import { MetadError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { partitionKeyOf, keyFieldsOf, type KindDeclaration } from '@metad/kinds';
import { hasSteps, isReadOnlyStep, type ActiveKinds } from '@metad/kinds/rules';
import type { ApplyResult } from '../outcome.js';
import type { PartitionStateMachine } from '../partition-state-machine.js';
import type { NamespacedCommandRequest } from './repeated-command.js';

/** Returns the first result of a command that a node would reject with `error`, or else throws. */
export function answerInvalidCommand(
  machine: PartitionStateMachine,
  addressed: NamespacedCommandRequest,
  error: MetadError,
): ApplyResult {
  const { namespace, request } = addressed;
  const answer = machine.answerRetry(addressed);
  if (answer === null) {
    const parts = machine.transactions.openParts();
    if (!parts.some((one) => one.commandId === request.commandId && one.namespace === namespace))
      throw error;
    throw new MetadError('OUTCOME_UNKNOWN', 'a transaction with this commandId is still open');
  }
  if (answer.outcome.accepted || answer.outcome.rejection.code !== 'COMMAND_ID_REUSED')
    return answer;
  // The first attempt may differ only in that its secret values were sealed.
  const hasApplied = machine.outcomeOf(namespace, request.commandId)?.accepted === true;
  if (!hasApplied || !machine.kinds.registry.hasSecrets) throw error;
  const message = `a command with this commandId has taken effect, but cannot be compared with this one: ${error.message}`;
  throw new MetadError('OUTCOME_UNKNOWN', message);
}

/**
 * Returns the partition keys of an invalid command's steps, as far as they can be told. Returns none
 * if none of the steps' kinds has ever changed, because the command was then never valid.
 */
export function partitionKeysOfInvalidCommand(
  kinds: ActiveKinds,
  { namespace, command, request: { data } }: NamespacedCommandRequest,
): string[] {
  const steps: unknown = hasSteps(kinds.registry, command) ? data['commands'] : [{ command, data }];
  const targets = (Array.isArray(steps) ? steps : []).flatMap(
    (step) => targetOf(kinds, step) ?? [],
  );
  const hasChanged = targets.some(({ kind }) => {
    const applied = kinds.find(kind.kind);
    return applied !== null && applied.generation > applied.since;
  });
  if (!hasChanged) return [];
  return targets.flatMap(({ kind, key }) => partitionKeyOf(kind, namespace, key) ?? []);
}

interface Target {
  readonly kind: KindDeclaration;
  readonly key: Readonly<Record<string, unknown>>;
}

function targetOf({ registry, declarations }: ActiveKinds, step: unknown): Target | null {
  if (!isObject(step) || typeof step['command'] !== 'string' || !isObject(step['data']))
    return null;
  const { command, data } = step;
  if (isReadOnlyStep(command)) {
    const kind = registry.kind(data['kind'] as string)?.declaration;
    const key = kind && typeof data['id'] === 'string' ? keyFieldsOf(kind, data['id']) : null;
    return kind && key ? { kind, key } : null;
  }
  const kind =
    registry.command(command)?.kind.declaration ??
    declarations.find(({ retiredCommands = {} }) => Object.hasOwn(retiredCommands, command));
  return kind ? { kind, key: data } : null;
}
