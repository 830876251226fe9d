import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import type { ValidatedCommand } from '@metad/kinds/rules';
import type { RaftNode } from '@metad/raft';
import type { ApplyResult } from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { RAFT_NODE } from '../../consensus/raft/raft-node-resources.js';
import { ByteAllowance } from '../../limits/byte-allowance.js';
import { StorageGuard } from './storage-guard.js';
import { addsNoData } from './command-effect.js';
import type { RoutedCommand } from '../command-router.js';

/**
 * Bytes per hour that a leader logs, while disk space is low, for removals and claims that will
 * change nothing. Their real outcome tells a client that its record or its ownership is gone.
 */
const ineffectiveBytesPerHour = 4 * 1024 * 1024;
const hourMs = 3_600_000;
const retryAfterMs = 100;

/**
 * Keeps the last disk space of a partition's leader and quorum for the commands that must not fail:
 * renewals, releases and removals. Every other command is rejected, even one that enlarges no
 * record, because it would enlarge the log.
 */
@Injectable()
export class DiskReserveGuard {
  private readonly ineffective: ByteAllowance;

  constructor(
    @Inject(RAFT_NODE) private readonly raft: Pick<RaftNode, 'diskShortage'>,
    @Inject(StorageGuard)
    private readonly storageGuard: Pick<StorageGuard, 'predict'>,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic'>,
  ) {
    this.ineffective = new ByteAllowance(hourMs, clock.monotonic());
  }

  /**
   * Returns null if a command of `bytes` bytes may be logged, and throws STORAGE_FULL if it may
   * not. While space is short, a retry of an applied command is not logged again, and its first
   * result is returned.
   */
  check(routed: RoutedCommand, bytes: number): ApplyResult | null {
    const { partition, checked } = routed;
    const shortage = this.raft.diskShortage(partition);
    if (shortage === null) return null;
    const predicted = this.storageGuard.predict(routed);
    if (predicted.duplicate) return predicted;
    const { space, nodes } = shortage;
    if (space === 'low') {
      if (addsNoData(checked, predicted)) return null;
      const changesNothing = !predicted.outcome.accepted || !predicted.outcome.changed;
      if (changesNothing && isRemovalOrClaim(checked) && this.maySpend(bytes)) return null;
    }
    const state =
      space === 'low'
        ? 'nearly full; only renewals, releases and removals are accepted'
        : 'full; no command is accepted until space is freed';
    const message = `the disk of ${nodes.join(' and of ')} is ${state}`;
    const details = { limit: 'disk', nodes, partition, leader: null, retryAfterMs };
    throw new MetadError('STORAGE_FULL', message, details);
  }

  private maySpend(bytes: number): boolean {
    if (this.ineffective.left(ineffectiveBytesPerHour, this.clock.monotonic()) < bytes)
      return false;
    this.ineffective.spend(bytes);
    return true;
  }
}

const isRemovalOrClaim = ({ grows, steps }: ValidatedCommand): boolean =>
  !grows ||
  steps.every(
    ({ registered: { kind, definition } }) =>
      !definition.grows || kind.declaration.commands[definition.name] === 'claim',
  );
