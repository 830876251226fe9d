import type {
  DecideContext,
  Decision,
  DomainEvent,
  JsonRecordData,
  RecordCommand,
} from '@metad/eventsourcing';
import { toPascalCase } from '../index.js';
import { checkChangeDuringDeletion } from '../rules/standard-commands/lifecycle.js';
import {
  nextVersionOf,
  withManagedValues,
  type ManagedRecordState,
} from '../rules/standard-commands/managed-values.js';
import type { KindDefinition } from '../rules/kind.js';

/**
 * Subjects the events of an application's rules to the rules of managed fields. A written record
 * gets its managed fields from metad, and a deletion waits for finalizers and children. `standard`
 * is the kind without the application's rules, and `isWrite` recognises events that carry a record.
 */
export function withManagedEvents(
  standard: KindDefinition,
  isWrite: (type: string) => boolean,
  decision: Decision,
  state: ManagedRecordState,
  command: RecordCommand<string, JsonRecordData>,
  context: DecideContext,
): Decision {
  if (!decision.accepted) return decision;
  const { declaration } = standard;
  const patch = declaration.commands[command.name] === 'patch' ? command.data : undefined;
  const events: DomainEvent[] = [];
  let { value } = state;
  for (const event of decision.events) {
    const current = { ...state, value, nextVersion: nextVersionOf(state) + events.length };
    if (isWrite(event.type)) {
      const rejected = checkChangeDuringDeletion(declaration, value, event.data);
      if (rejected !== null) return rejected;
      value = withManagedValues(declaration, current, event.data, patch);
      events.push({ ...event, data: value });
    } else if (declaration.events[event.type] === 'delete') {
      // The application's rules decide whether an owner prevents the deletion.
      const deletion = { ...command, name: `Delete${toPascalCase(declaration.kind)}` };
      const deleted = standard.decide({ ...current, ownership: null }, deletion, context);
      if (!deleted.accepted) return deleted;
      for (const { type, data } of deleted.events) value = isWrite(type) ? data : null;
      events.push(...deleted.events);
    } else events.push(event);
  }
  return { ...decision, events };
}
