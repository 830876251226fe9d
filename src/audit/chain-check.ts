import type { AuditKind, StoredAuditEvent } from './audit-event.js';
import { hashOf, trimmedUpTo, type Link } from './audit-chain.js';

export interface ChainVerdict {
  readonly kind: AuditKind;
  readonly rows: number;
  /** Of the newest row: who keeps them elsewhere can prove later that nothing was written anew. */
  readonly place: number;
  readonly hash: string;
  /** The first row that is not as it was written. */
  readonly fault: string | null;
}

/**
 * Reads one chain, newest row first. It finds what was changed, removed or put in by anybody who
 * did not write all later hashes anew. A chain that was written anew, or whose end was cut off, is
 * found out only by hashes that were kept elsewhere (`known`).
 */
export class ChainCheck {
  private rows = 0;
  private newest: Link | null = null;
  /** The row above, whose hash also holds that of the next. */
  private above: (StoredAuditEvent & Link) | null = null;
  /** The last row that was read if it has no hash. */
  private bare: StoredAuditEvent | null = null;
  /** Of each time that the oldest rows went: the last of them. */
  private readonly gone = new Map<number, string>([[0, '']]);
  /** Rows are read backwards: the last that is found is the first of the chain. */
  private fault: string | null = null;

  constructor(
    private readonly node: string,
    private readonly kind: AuditKind,
    private readonly known: ReadonlyMap<number, string> = new Map(),
  ) {}

  /** Rows of other kinds are passed over. */
  take(row: StoredAuditEvent): void {
    if (row.kind !== this.kind) return;
    this.rows += 1;
    const { place, hash } = row;
    if (place === null || hash === null) return this.takeBare(row);
    if (this.bare !== null) this.fault = `row ${this.bare.id} ${PUT_IN}`;
    this.bare = null;
    const { above } = this;
    if (above !== null) this.compare(above, { place, hash });
    const last = trimmedUpTo(row);
    if (last !== null) this.gone.set(last.place, last.hash);
    this.newest ??= { place, hash };
    this.above = { ...row, place, hash };
    if ((this.known.get(place) ?? hash) !== hash) this.fault = `${at(row)} is not the one known`;
  }

  /** Releases before wrote rows without a hash: they are older than the chain's first row. */
  private takeBare(row: StoredAuditEvent): void {
    if ((this.above?.place ?? 1) > 1) this.fault = `row ${row.id} ${PUT_IN}`;
    else this.bare = row;
  }

  /** Whether the next row, or else the last that went, is the one that `row` was written behind. */
  private compare(row: StoredAuditEvent & Link, before: Link): void {
    const missing = row.place - before.place - 1;
    if (missing > 0) {
      this.fault = `${missing} removed before ${at(row)}`;
    } else if (missing < 0 || hashOf(this.node, row.place, before.hash, row) !== row.hash) {
      this.fault = `${at(row)} was changed or put in`;
    }
  }

  end(): ChainVerdict {
    const { kind, rows, above, gone } = this;
    const { place, hash } = this.newest ?? { place: 0, hash: '' };
    if (above !== null) {
      const last = highest([...gone.keys()].filter((each) => each < above.place));
      this.compare(above, { place: last, hash: gone.get(last) ?? '' });
    }
    const knownLast = highest([...this.known.keys()]);
    if (knownLast > place) this.fault ??= `${knownLast - place} removed behind place ${place}`;
    return { kind, rows, place, hash, fault: this.fault };
  }
}

const highest = (places: readonly number[]): number =>
  places.reduce((last, each) => Math.max(last, each), 0);

const PUT_IN = 'has no hash: put in, or written by a release before';

const at = ({ id, place }: StoredAuditEvent): string => `row ${id} (place ${place})`;
