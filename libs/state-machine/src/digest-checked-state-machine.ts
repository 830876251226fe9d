import type { LogIndex } from '@metad/foundation';
import type { DigestPayload, DigestAtIndex } from './command-codec.js';

/** Base class for state machines whose replicas compare state digests at `digest` entries. */
export abstract class DigestCheckedStateMachine {
  /** This replica's digest at the latest `digest` entry. Null after a snapshot is restored. */
  mark: DigestAtIndex | null = null;
  /** True if this replica has stopped because its state differs from the majority's. */
  differs = false;

  abstract appliedIndex(): LogIndex;
  abstract digest(): string;

  /**
   * Records this replica's digest. Throws, which stops the replica, if the previous digest differs
   * from the one that a majority had at the same index.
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
