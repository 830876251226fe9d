import type { Clock } from '@metad/foundation';
import type { LogReader } from '@metad/reads';
import { idleMsMax } from './protocol.js';

/** Maximum number of readers on other nodes whose position and replay a node remembers. */
export const peerReadersMax = 1_024;

/**
 * Represents each reader on another node by one local `LogReader`, so that its position and its
 * replay are kept between its requests. The least recently used reader is forgotten at the limit.
 */
export class PeerReaders {
  private readonly readers = new Map<string, { reader: LogReader; cancelExpiry: () => void }>();

  constructor(
    private readonly clock: Pick<Clock, 'after'>,
    private readonly onForgotten: (reader: LogReader) => void,
  ) {}

  /** Returns the reader that is registered under `key`, or registers `fresh` if there is none. */
  use(key: string, fresh: LogReader): LogReader {
    const known = this.readers.get(key);
    known?.cancelExpiry();
    this.readers.delete(key);
    const [oldest] = this.readers.keys();
    if (oldest !== undefined && this.readers.size >= peerReadersMax) this.forget(oldest);
    const reader = known?.reader ?? fresh;
    const cancelExpiry = this.clock.after(idleMsMax, () => this.forget(key));
    this.readers.set(key, { reader, cancelExpiry });
    return reader;
  }

  forgetAll(): void {
    for (const key of [...this.readers.keys()]) this.forget(key);
  }

  private forget(key: string): void {
    const known = this.readers.get(key);
    if (known === undefined) return;
    this.readers.delete(key);
    known.cancelExpiry();
    this.onForgotten(known.reader);
  }
}
