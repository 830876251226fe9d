import { closeSync, constants, mkdirSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { Inject, Injectable } from '@nestjs/common';
import type { PartitionId } from '@metad/foundation';
import { readWholeFile, realFileSystem } from '@metad/raft';
import type { PartitionStateMachine } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { LOGGER, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';

/** The number of entries that a partition's file holds. Newer entries overwrite older ones. */
export const journalEntriesMax = 65_536;
const INDEX_BYTES = 6;
const SLOT_BYTES = 16;

/** Returns the recorded `decisionDigest` at a log index, or null if there is none. */
export type RecordedDigests = (index: number) => string | null;

/**
 * Summarises a partition's decisions so far in 20 hexadecimal digits: the digest of the records and
 * the number of open parts. The wording of rejections has no effect on the result.
 */
export const decisionDigest = (machine: PartitionStateMachine): string =>
  machine.digest() + (machine.transactions.openPartCount & 0xffff).toString(16).padStart(4, '0');

const offsetOf = (index: number): number => (index % journalEntriesMax) * SLOT_BYTES;

/** The digests of consecutive slots. */
interface Run {
  readonly first: number;
  readonly digests: string[];
}

/**
 * Records what the cluster's TypeScript rules decided. The log holds only commands, and a program
 * with new rules cannot run the old ones, so it compares its own results with this journal.
 *
 * `decisions/p<partition>.v1` is a ring of slots, each a big-endian log index and the digest after
 * that entry. Slots are written in the turn that applies the entries, so they survive a kill. They
 * are not synced: a missing slot only makes the comparison more cautious.
 *
 * For a difference that is older than the journal, the error names only a range and some
 * candidates. Among entries whose results no reachable node has recorded, new rules are refused if
 * they reject a write or delete a record. Other differences there cannot be detected, and cause
 * only a warning.
 */
@Injectable()
export class DecisionJournal {
  private readonly directory: string;
  private readonly pending = new Map<PartitionId, Run>();
  private hasDirectory = false;
  private isFailing = false;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) { dataDir }: Pick<Configuration, 'dataDir'>,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'warn'>,
  ) {
    this.directory = join(dataDir, 'decisions');
  }

  record(partition: PartitionId, index: number, digest: string): void {
    const run = this.pending.get(partition);
    if (run !== undefined) {
      if (index === run.first + run.digests.length && offsetOf(index) > 0) {
        run.digests.push(digest);
        return;
      }
      this.flush();
    }
    // This microtask is queued before those that reply to the commands.
    if (this.pending.size === 0) queueMicrotask(() => this.flush());
    this.pending.set(partition, { first: index, digests: [digest] });
  }

  read(partition: PartitionId): RecordedDigests {
    const slots = Buffer.from(readWholeFile(realFileSystem, this.pathOf(partition)) ?? []);
    return (index) => {
      const at = offsetOf(index);
      if (at + SLOT_BYTES > slots.length || slots.readUIntBE(at, INDEX_BYTES) !== index)
        return null;
      return slots.toString('hex', at + INDEX_BYTES, at + SLOT_BYTES);
    };
  }

  private flush(): void {
    if (this.pending.size === 0) return;
    try {
      if (!this.hasDirectory) mkdirSync(this.directory, { recursive: true, mode: 0o700 });
      this.hasDirectory = true;
      for (const [partition, run] of this.pending) this.write(partition, run);
      this.isFailing = false;
    } catch (err) {
      if (!this.isFailing) this.logger.warn({ err }, 'failed to record the decisions of the rules');
      this.isFailing = true;
      this.hasDirectory = false;
    }
    this.pending.clear();
  }

  private write(partition: PartitionId, { first, digests }: Run): void {
    const slots = Buffer.alloc(digests.length * SLOT_BYTES);
    for (const [at, digest] of digests.entries()) {
      slots.writeUIntBE(first + at, at * SLOT_BYTES, INDEX_BYTES);
      slots.write(digest, at * SLOT_BYTES + INDEX_BYTES, 'hex');
    }
    const file = openSync(this.pathOf(partition), constants.O_WRONLY | constants.O_CREAT, 0o600);
    try {
      writeSync(file, slots, 0, slots.length, offsetOf(first));
    } finally {
      closeSync(file);
    }
  }

  private pathOf(partition: PartitionId): string {
    return join(this.directory, `p${partition}.v1`);
  }
}
