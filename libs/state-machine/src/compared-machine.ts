import type { LogIndex } from '@metad/foundation';
import type { DigestPayload, StateMark } from './command-codec.js';

/** A state machine whose replicas compare their states at entries that ask for it. */
export abstract class ComparedMachine {
  /** This replica's own digest as of the newest such entry; null after an image. */
  mark: StateMark | null = null;
  /** Set when this replica's state was found to differ from the majority's: it has stopped. */
  differs = false;

  abstract appliedIndex(): LogIndex;
  abstract digest(): string;

  /** Throws, which stops this replica, when a majority had another state than this one. */
  protected compare({ agreed }: DigestPayload, digest: string): void {
    const { mark } = this;
    if (agreed !== null && agreed.index === mark?.index && agreed.digest !== mark.digest) {
      this.differs = true;
      throw new StateDiffers(mark, agreed);
    }
    this.mark = { index: this.appliedIndex(), digest };
  }
}

/** This replica's rules, memory or disk gave another result than those of the majority. */
class StateDiffers extends Error {
  override readonly name = 'StateDiffers';

  constructor(own: StateMark, agreed: StateMark) {
    super(
      `the state of this replica differs from that of the majority at index ${own.index} ` +
        `(${own.digest}, not ${agreed.digest}): it stops; see MetadStateDiffers in the runbook`,
    );
  }
}
