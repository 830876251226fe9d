import { invariant, asLogIndex } from '@metad/foundation';
import type { LogIndex, NodeName } from '@metad/foundation';
import type { ConfState, Entry } from '../entry.js';
import { applyConfChange, isVoter } from './configuration.js';

/** A configuration and the index of the entry or snapshot that holds it. */
export interface ConfAt {
  readonly index: LogIndex;
  readonly conf: ConfState;
}

/**
 * Tracks the membership configuration at the applied index, and every later configuration in the
 * log. The latest one is in effect. If log truncation removes a membership change, the previous
 * configuration takes effect again.
 */
export class MembershipHistory {
  private confs: ConfAt[];
  /**
   * True if the log has no unapplied membership change. Appending and applying entries can then
   * skip the search of the configuration list.
   */
  private settled = true;

  constructor(index: LogIndex, conf: ConfState) {
    this.confs = [{ index, conf }];
  }

  /** All tracked configurations, oldest first. */
  get all(): readonly ConfAt[] {
    return this.confs;
  }

  /** The latest configuration in the log, which is the one in effect. */
  get latest(): ConfState {
    return this.newest().conf;
  }

  /** Returns the membership configuration that was in effect just before the entry at `index`. */
  before(index: LogIndex): ConfState {
    return this.confs.filter((known) => known.index < index).at(-1)?.conf ?? this.applied;
  }

  /** Index of the log entry that created the latest configuration. */
  get latestIndex(): LogIndex {
    return this.newest().index;
  }

  /** The configuration as of the applied index. */
  get applied(): ConfState {
    return this.oldest().conf;
  }

  /** Index of the entry or snapshot that holds the configuration as of the applied index. */
  get appliedIndex(): LogIndex {
    return this.oldest().index;
  }

  /**
   * Returns true if `node` may start an election. Every voter may. A removed voter also may until
   * it knows that its removal is committed, because no other node may have the removal entry yet
   * (Raft thesis §4.2.2).
   */
  isElectable(node: NodeName, commit: LogIndex): boolean {
    const mayBeInForce = (at: number): boolean => (this.confs[at + 1]?.index ?? Infinity) > commit;
    return this.confs.some(({ conf }, at) => mayBeInForce(at) && isVoter(conf, node));
  }

  /**
   * Records the membership changes in newly appended entries, and discards those of overwritten
   * entries. Returns true if the latest configuration changed.
   */
  follow(entries: readonly Entry[]): boolean {
    const first = entries[0];
    const cut = first !== undefined && this.cutFrom(first.index);
    let changed = cut;
    for (const entry of entries) {
      if (entry.change === null) continue;
      const conf = applyConfChange(this.latest, entry.change);
      invariant(
        conf !== null,
        'a membership change in the log must be valid for the previous configuration',
      );
      this.confs.push({ index: entry.index, conf });
      this.settled = false;
      changed = true;
    }
    return changed;
  }

  /** Discards the configurations that are older than the one at the applied index. */
  appliedTo(index: LogIndex): void {
    if (this.settled) return;
    while ((this.confs[1]?.index ?? Infinity) <= index) this.confs.shift();
    this.settled = this.confs.length === 1;
  }

  reset(index: LogIndex, conf: ConfState): void {
    this.confs = [{ index: asLogIndex(index), conf }];
    this.settled = true;
  }

  private oldest(): ConfAt {
    const oldest = this.confs[0];
    invariant(oldest !== undefined, 'a replica always has a configuration');
    return oldest;
  }

  private newest(): ConfAt {
    const newest = this.confs[this.confs.length - 1];
    invariant(newest !== undefined, 'a replica always has a configuration');
    return newest;
  }

  private cutFrom(index: LogIndex): boolean {
    if (this.settled) return false;
    const before = this.confs.length;
    while (this.confs.length > 1 && this.newest().index >= index) this.confs.pop();
    this.settled = this.confs.length === 1;
    return this.confs.length !== before;
  }
}
