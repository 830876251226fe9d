import { asLogIndex, type LogIndex } from '@metad/foundation';
import { applyConfChange, type ConfState, type Entry } from '../../core/index.js';
import { ArchiveCorruption, ArchiveGap } from '../../storage/archive-port.js';
import type { LogEntryArchive } from '../../storage/archive-port.js';
import type { Partition } from '../partition/partition.js';

const READ_BYTES = 128 * 1024;

/**
 * The configuration of a base that is older than the snapshot of the log. A node does not keep
 * past configurations, so such a base serves replays, but a replica cannot restart its log at it.
 */
const UNKNOWN_CONF: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

export const isKnownConf = (conf: ConfState): boolean => conf.voters.length > 0;

/** Returns the configuration of a partition at an applied index, or `UNKNOWN_CONF`. */
export function confAt({ stored, replica }: Partition, index: LogIndex): ConfState {
  const start = stored.snapshot();
  if (index < start.index) return UNKNOWN_CONF;
  const { conf: appliedConf, confIndex } = replica.status();
  if (confIndex <= index) return appliedConf;
  let conf: ConfState | null = start.conf;
  for (let next = start.index + 1; next <= index;) {
    const entries = stored.entries(asLogIndex(next), asLogIndex(index + 1), READ_BYTES);
    if (entries === null) return UNKNOWN_CONF;
    for (const { change } of entries) if (change && conf) conf = applyConfChange(conf, change);
    next += entries.length;
  }
  return conf ?? UNKNOWN_CONF;
}

/** Returns true if the log and the archive together list every entry in (after, through]. */
export function holdsEntries(
  { id, stored }: Partition,
  archive: LogEntryArchive | null,
  after: LogIndex,
  through: LogIndex,
): boolean {
  const lastCompacted = Math.min(through, stored.firstIndex() - 1);
  if (after >= lastCompacted) return true;
  const ranges = archive?.ranges(id) ?? [];
  return ranges.some(({ first, last }) => first <= after + 1 && last >= lastCompacted);
}

/**
 * Yields the applied entries in (after, through] from the log or the archive. The iteration ends
 * early at an entry that is missing or damaged.
 */
export async function* readEntries(
  { id, stored }: Pick<Partition, 'id' | 'stored'>,
  archive: LogEntryArchive | null,
  after: LogIndex,
  through: LogIndex,
): AsyncGenerator<readonly Entry[]> {
  for (let next = asLogIndex(after + 1); next <= through;) {
    if (next >= stored.firstIndex()) {
      if (through > stored.lastIndex()) return;
      const entries = stored.entries(next, asLogIndex(through + 1), READ_BYTES);
      if (entries === null) return;
      next = asLogIndex(next + entries.length);
      yield entries;
      continue;
    }
    if (archive === null) return;
    try {
      for await (const run of archive.read(id, next)) {
        const entries = run.slice(0, through - next + 1);
        next = asLogIndex(next + entries.length);
        yield entries;
        if (next > through) return;
      }
    } catch (error) {
      if (!(error instanceof ArchiveGap || error instanceof ArchiveCorruption)) throw error;
      if (next < stored.firstIndex()) return;
    }
  }
}
