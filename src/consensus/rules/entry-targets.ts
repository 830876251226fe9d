import type { JsonRecordData } from '@metad/eventsourcing';
import { recordKeyOf } from '@metad/kinds';
import { hasSteps, type KindRegistry } from '@metad/kinds/rules';
import type { DecodedStateMachineEntry } from '@metad/state-machine';
import { parseJson } from '@metad/foundation';

interface Step {
  readonly command: string;
  readonly data: JsonRecordData;
}

export interface EntryTarget {
  /** Null if the program does not know the command. */
  readonly kind: string | null;
  /** Names the command and its record in a message. */
  readonly text: string;
}

/** Returns the records that the command, batch or transaction part in a log entry addresses. */
export function targetsOf(entry: DecodedStateMachineEntry, registry: KindRegistry): EntryTarget[] {
  const { namespace, commands = [] } = stepsOf(entry, registry);
  return commands.map(({ command, data }) => {
    const declaration = registry.kindsWithLocks.find(
      (one) => one.declaration.commands[command] !== undefined,
    )?.declaration;
    const kind = declaration?.kind ?? (data['kind'] as string | undefined) ?? null;
    const id = declaration ? recordKeyOf(declaration, data) : (data['id'] as string);
    const record = kind === null ? '' : ` of ${kind} ${id}`;
    return { kind, text: `${command}${record} in namespace ${namespace}` };
  });
}

function stepsOf(
  { type, namespace, command, body }: DecodedStateMachineEntry,
  registry: KindRegistry,
): { namespace: string; commands?: readonly Step[] } {
  if (type === 'prepare') return parseJson(body) as { namespace: string; commands?: Step[] };
  if (type !== 'command') return { namespace };
  const { data } = parseJson(body) as Step;
  const commands = hasSteps(registry, command) ? (data['commands'] as Step[]) : [{ command, data }];
  return { namespace, commands };
}
