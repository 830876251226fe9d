import type { LogIndex } from '@metad/foundation';
import type { DigestPayload, DigestAtIndex } from './command-codec.js';

/**
 * Base class for state machines that detect diverging replicas. At special `digest` log entries,
 * each replica computes a hash (digest) of its state for comparison with the majority's.
 */
export abstract class DigestCheckedStateMachine {
  /**
   * The hash of this replica's state at the latest `digest` log entry, with that entry's index.
   * Null after a snapshot is restored.
   */
  mark: DigestAtIndex | null = null;
  /** True if this replica has stopped because its state differs from the majority's. */
  differs = false;

  abstract appliedIndex(): LogIndex;
  abstract digest(): string;

  /**
   * Stores the hash (digest) of this replica's current state. First checks the replica's previous
   * digest against the majority's digest at the same log index. A mismatch throws an error, which
   * stops the replica.
   */
  protected compare({ agreed }: DigestPayload, digest: string): void {
    const { mark } = this;
    if (agreed !== null && agreed.index === mark?.index && agreed.digest !== mark.digest) {
      this.differs = true;
      throw new StateDiffers(mark, agreed);
    }
    this.mark = { index: this.appliedIndex(), digest };
  }
}

/** Thrown when a replica's code, memory or disk produced a different state than the majority's. */
class StateDiffers extends Error {
  override readonly name = 'StateDiffers';

  constructor(own: DigestAtIndex, agreed: DigestAtIndex) {
    super(
      `the state of this replica differs from that of the majority at index ${own.index} ` +
        `(digest ${own.digest}, expected ${agreed.digest}), so the replica has stopped; ` +
        'see MetadStateDiffers in the runbook',
    );
  }
}
