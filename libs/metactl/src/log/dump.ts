import { asPartitionId, parseJson } from '@metad/foundation';
import { dumpLog, type DumpedLogRecord, type Entry } from '@metad/raft';
import { UnreadableEntry, decodeStateMachineEntry } from '@metad/state-machine';
import { offlineSubcommand } from '../action.js';
import { integerFlag } from '../flags.js';
import { directoryErrorToUsageError } from './directory-errors.js';

const FLAGS = { partition: integerFlag('<n>', 'dump only this partition', 0, 1_000_000) };

/**
 * `metactl log dump data/n1 --partition 3` prints one JSON line per log record, in the order
 * written.
 */
export const printLogDump = offlineSubcommand(
  FLAGS,
  async (printer, { partition }, directory = '') => {
    const only = partition === undefined ? {} : { partition: asPartitionId(partition) };
    try {
      for (const record of dumpLog({ directory, ...only })) {
        printer.text(JSON.stringify(shown(record)));
      }
    } catch (fault) {
      throw directoryErrorToUsageError(fault);
    }
  },
);

function shown(record: DumpedLogRecord): object {
  const { entries, hardState, standing, ...rest } = record;
  return {
    ...rest,
    ...(hardState !== null && { hardState }),
    ...(standing !== null && { standing }),
    ...(entries !== null && { entries: entries.map(describeEntry) }),
  };
}

/** Decodes a log entry for display. If it cannot be decoded, the result gives the reason. */
function describeEntry({ index, term, kind, change, data }: Entry): object {
  const plain = { index, term, kind };
  if (kind === 'conf') return { ...plain, change };
  if (kind !== 'command') return plain;
  try {
    const decoded = decodeStateMachineEntry(data, true);
    const { type, level, time, namespace, command, provedBy, isGathered, body } = decoded;
    const proof = provedBy === null ? {} : { provedBy };
    const named =
      type === 'command' ? { namespace, command, ...proof, ...(isGathered && { isGathered }) } : {};
    const at = { type, level, time: new Date(time).toISOString() };
    return { ...plain, ...at, ...named, body: parsed(body) };
  } catch (error) {
    if (!(error instanceof UnreadableEntry)) throw error;
    return { ...plain, unreadable: error.message, bytes: data.length };
  }
}

function parsed(body: string): unknown {
  try {
    return parseJson(body);
  } catch {
    return body;
  }
}
