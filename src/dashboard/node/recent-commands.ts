import { parseLogPosition } from '@metad/contract';
import type { CommandSummary } from '@metad/contract/node-report';
import type { AppliedEntry } from '@metad/eventsourcing';
import type { RecentCommandRejection } from '../../command/recent-rejections.js';
import type { KindRegistry } from '@metad/kinds/rules';

/**
 * Maximum number of recently applied commands in a node's status report. Rejected commands are
 * counted separately, so that they stay visible when many commands succeed. The node keeps both
 * only in memory.
 */
export const maxCommandsPerStatusReport = 100;
const refusalsMax = 50;
/** Maximum number of declared events that the summary of one entry names. */
const eventsMax = 3;

/**
 * Returns true if a log entry belongs in the dashboard's list of recent commands. Raft no-ops and
 * membership changes, for example, do not.
 */
export const isShownInRecentCommands = (entry: AppliedEntry): boolean =>
  entry.command !== null || entry.changes.length > 0;

/**
 * Merges applied and rejected commands, newest first. A command rejected by the state machine
 * appears in both lists with the same key; the rejection is kept because it has the error message.
 */
export function recentCommands(
  applied: readonly AppliedEntry[],
  refused: readonly RecentCommandRejection[],
  kinds: KindRegistry,
): CommandSummary[] {
  const facts = new Map<string, CommandSummary>();
  for (const entry of applied) {
    const fact = factOf(entry);
    facts.set(fact.key, fact);
  }
  for (const refusal of refused.slice(0, refusalsMax)) {
    const fact = factOfRefusal(refusal, kinds);
    facts.set(fact.key, { ...fact, actor: facts.get(fact.key)?.actor ?? null });
  }
  return [...facts.values()].sort((a, b) => b.at - a.at);
}

function factOf(entry: AppliedEntry): CommandSummary {
  const { partition, index, time, command, actor, changes, rejected } = entry;
  const first = changes[0];
  return {
    key: `${partition}/${index}`,
    at: time,
    command: command ?? 'Expiry',
    namespace: first?.namespace ?? '',
    partition,
    index,
    outcome: rejected !== null ? 'refused' : changes.length > 0 ? 'applied' : 'unchanged',
    record: first ? { kind: first.kind, id: first.key } : null,
    changes: changes.length,
    actor,
    code: rejected,
    message: describeOrigins(changes),
  };
}

/**
 * Names the declared events of an entry, and the cause of its first change, which is the one that the
 * summary links to. The inputs are left out, because a monitoring role may read the status report.
 */
function describeOrigins(changes: AppliedEntry['changes']): string | null {
  const events = [...new Set(changes.flatMap(({ origin }) => origin?.intent?.event ?? []))];
  const named = events.length > eventsMax ? [...events.slice(0, eventsMax), '…'] : events;
  const cause = changes[0]?.origin?.cause;
  const parts = [
    ...(events.length > 0 ? [`${events.length > 1 ? 'events' : 'event'} ${named.join(', ')}`] : []),
    ...(cause === undefined ? [] : [`cause: ${cause}`]),
  ];
  return parts.length === 0 ? null : parts.join('; ');
}

function factOfRefusal(refusal: RecentCommandRejection, kinds: KindRegistry): CommandSummary {
  const { at: time, namespace, command, code, message, position, recordId } = refusal;
  const [at] = position === null ? [] : parseLogPosition(position).indexes;
  const [partition, index] = at ?? [null, null];
  // A `kind` property in the error's details is not reliable, because it could be a data field.
  const kind = kinds.command(command)?.kind.kind;
  return {
    key: partition === null ? `${time}/${command}/${code}` : `${partition}/${index}`,
    at: time,
    command,
    namespace,
    partition,
    index,
    outcome: 'refused',
    record: kind === undefined || recordId === null ? null : { kind, id: recordId },
    changes: 0,
    actor: null,
    code,
    message,
  };
}
