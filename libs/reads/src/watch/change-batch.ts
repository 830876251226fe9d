import type { PartitionId } from '@metad/foundation';

/** Upper bounds on the bytes around all runs, and on those of a run outside its values. */
const envelopeBytes = 40;
/** This bound includes the digits by which a run's position can grow. */
const runBytes = 64;

/** The matching changes of one log entry, in the form that a `change-batch` message has. */
export class BatchEntry {
  private readonly bytes: number;
  private readonly batches = new Map<ChangeBatch | null, ChangeBatch>();

  /** `changes` has the JSON of the changes, separated by commas. */
  constructor(
    readonly partition: PartitionId,
    readonly previous: string,
    readonly position: string,
    readonly changes: string,
  ) {
    this.bytes = Buffer.byteLength(changes) + ','.length;
  }

  /** Returns the batch in which this entry follows `earlier`. Equal calls return the same object. */
  appendTo(earlier: ChangeBatch | null): ChangeBatch {
    let batch = this.batches.get(earlier);
    if (batch === undefined) {
      const startsRun = earlier?.last.partition !== this.partition;
      const headBytes = startsRun ? runBytes + this.previous.length + this.position.length : 0;
      const bytesMax = (earlier?.bytesMax ?? envelopeBytes) + headBytes + this.bytes;
      batch = new ChangeBatch(earlier, this, bytesMax);
      this.batches.set(earlier, batch);
    }
    return batch;
  }
}

/**
 * An immutable list of log entries that are sent in one message. Watchers that have been given the
 * same entries hold the same object, so the message is encoded once for all of them.
 */
export class ChangeBatch {
  private encoded: Buffer | null = null;

  constructor(
    private readonly earlier: ChangeBatch | null,
    readonly last: BatchEntry,
    /** An upper bound on the size of the message. */
    readonly bytesMax: number,
  ) {}

  get message(): Buffer {
    return (this.encoded ??= this.encode());
  }

  private encode(): Buffer {
    const entries = [this.last];
    for (let batch = this.earlier; batch !== null; batch = batch.earlier) entries.push(batch.last);
    entries.reverse();
    const texts = entries.map(({ partition, previous, position, changes }, at) => {
      const startsRun = entries[at - 1]?.partition !== partition;
      const endsRun = entries[at + 1]?.partition !== partition;
      const head = startsRun ? `{"previous":"${previous}","changes":[` : '';
      return head + changes + (endsRun ? `],"position":"${position}"}` : '');
    });
    return Buffer.from(`{"event":"change-batch","runs":[${texts.join()}]}`);
  }
}
