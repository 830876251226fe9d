import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { partitionId, type Clock, type PartitionId } from '@metad/foundation';
import { encodeCommand, misfitsOf } from '@metad/state-machine';
import { keyFieldsOf } from '@metad/kinds';
import type { KindDefinition, OffendingRecord } from '@metad/kinds/rules';
import { CLOCK } from '../../common/tokens.js';
import { Consensus } from '../consensus.js';
import { entryStamp } from '../entry-stamp.js';
import { PartitionDirectory } from '../partition-directory.js';
import { PartitionMachines } from '../partition-machines.js';
import { KindsUptake } from './kinds-uptake.js';

/** After so many records the node does other things before it goes on. */
const recordsPerTurn = 500;
/** A node answers after so long, with the partitions that it has gone through by then. */
const answerMs = 500;
const recordsToldMax = 10;
const removalsAtOnce = 256;

export interface KindQuestion {
  readonly kind: string;
  /** In which its change began. */
  readonly generation: number;
  readonly partitions: readonly number[];
}

/** What the leader of some partitions found there. */
export interface KindFindings {
  /** Those that were gone through. */
  readonly partitions: readonly number[];
  /** The first of the records that stand in the way, and how many there are. */
  readonly records: readonly OffendingRecord[];
  readonly count: number;
}

/** Goes through the records of a kind that is changing, in the partitions that this node leads. */
@Injectable()
export class KindCheck {
  constructor(
    private readonly consensus: Consensus,
    private readonly machines: PartitionMachines,
    private readonly uptake: KindsUptake,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /** Leaves out partitions that it cannot speak for now; whoever asks asks again. */
  async answer(question: KindQuestion): Promise<KindFindings> {
    const endsAt = this.clock.monotonic() + answerMs;
    const partitions: number[] = [];
    const records: OffendingRecord[] = [];
    let count = 0;
    for (const partition of question.partitions.map(partitionId)) {
      const kind = await this.changing(partition, question);
      if (kind === null) continue;
      const found = await this.misfits(partition, kind);
      if (this.machines.user(partition).kinds.find(kind.kind)?.withRecords === true) {
        await this.remove(partition, kind, found);
        // What was removed is looked for again: somebody may have kept it.
        if (found.length === 0) partitions.push(partition);
      } else {
        count += found.length;
        records.push(...found.slice(0, recordsToldMax - records.length));
        partitions.push(partition);
      }
      if (this.clock.monotonic() >= endsAt) break;
    }
    return { partitions, records, count };
  }

  /** The kind once its change is prepared in the partition; null where that cannot be said now. */
  private async changing(
    partition: PartitionId,
    { kind, generation }: KindQuestion,
  ): Promise<KindDefinition | null> {
    if (!this.consensus.serves(partition) || !this.machines.has(partition)) return null;
    try {
      await this.uptake.bring(partition);
    } catch (error) {
      if (error instanceof MetadError) return null;
      throw error;
    }
    const { kinds } = this.machines.user(partition);
    return kinds.find(kind)?.generation === generation ? kinds.registry.kind(kind) : null;
  }

  private async misfits(partition: PartitionId, kind: KindDefinition): Promise<OffendingRecord[]> {
    const found: OffendingRecord[] = [];
    let left = recordsPerTurn;
    for (const misfit of misfitsOf(this.machines.user(partition).records, kind)) {
      if (misfit !== null) found.push(misfit);
      left -= 1;
      if (left > 0) continue;
      await nextTurn();
      left = recordsPerTurn;
    }
    return found;
  }

  /** By the command that everybody has for it, so that history, tables and watchers know. */
  private async remove(
    partition: PartitionId,
    { kind, declaration }: KindDefinition,
    records: readonly OffendingRecord[],
  ): Promise<void> {
    const commands = Object.entries(declaration.commands);
    const [command = ''] = commands.find(([, verb]) => verb === 'delete') ?? [];
    const machine = this.machines.user(partition);
    const propose = ({ namespace, id }: OffendingRecord): Promise<unknown> => {
      const owner = machine.lookup(kind, namespace, id)?.ownership?.owner;
      const request = {
        commandId: randomUUID(),
        data: keyFieldsOf(declaration, id),
        ...(owner !== undefined && { expect: { owner } }),
        meta: { reason: `the kind ${kind} is removed with its records` },
      };
      const stamp = entryStamp(this.clock, this.directory.cluster().featureLevel);
      const body = Buffer.from(JSON.stringify(request));
      const entry = encodeCommand({ ...stamp, namespace, command, body });
      return this.consensus.propose(partition, entry);
    };
    const endsAt = this.clock.monotonic() + answerMs;
    for (let at = 0; at < records.length; at += removalsAtOnce) {
      await Promise.allSettled(records.slice(at, at + removalsAtOnce).map(propose));
      if (this.clock.monotonic() >= endsAt) return;
    }
  }
}
