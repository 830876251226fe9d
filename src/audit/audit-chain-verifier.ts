import type { AuditKind, StoredAuditEvent } from './audit-event.js';
import { hashAuditEvent, parseTrimMarker, type AuditChainLink } from './audit-chain.js';

export interface AuditChainVerification {
  readonly kind: AuditKind;
  readonly rows: number;
  /**
   * The newest row's `place` and `hash`. A copy kept elsewhere can later reveal a rewritten chain.
   */
  readonly place: number;
  readonly hash: string;
  /** Describes the oldest row that was tampered with, or null if the chain is intact. */
  readonly fault: string | null;
}

/**
 * Verifies one audit hash chain, reading from the newest row to the oldest. It detects changed,
 * removed and inserted rows unless all later hashes were recomputed. A rewritten or truncated chain
 * can be detected only with hashes that were kept elsewhere (`known`).
 */
export class AuditChainVerifier {
  private rows = 0;
  private newest: AuditChainLink | null = null;
  /** The next newer row, whose hash covers the hash of the row about to be read. */
  private above: (StoredAuditEvent & AuditChainLink) | null = null;
  /** The most recently read row, if it has no hash. */
  private bare: StoredAuditEvent | null = null;
  /** The hash of the last deleted row of each trim, by sequence number. */
  private readonly gone = new Map<number, string>([[0, '']]);
  /** The latest error found. Rows are read backward, so it is the oldest one in the chain. */
  private fault: string | null = null;

  constructor(
    private readonly node: string,
    private readonly kind: AuditKind,
    private readonly known: ReadonlyMap<number, string> = new Map(),
  ) {}

  /** Checks the next older audit row. Rows of other kinds are ignored. */
  take(row: StoredAuditEvent): void {
    if (row.kind !== this.kind) return;
    this.rows += 1;
    const { place, hash } = row;
    if (place === null || hash === null) return this.takeBare(row);
    if (this.bare !== null) this.fault = `row ${this.bare.id} ${MISSING_HASH}`;
    this.bare = null;
    const { above } = this;
    if (above !== null) this.compare(above, { place, hash });
    const last = parseTrimMarker(row);
    if (last !== null) this.gone.set(last.place, last.hash);
    this.newest ??= { place, hash };
    this.above = { ...row, place, hash };
    if ((this.known.get(place) ?? hash) !== hash)
      this.fault = `${describeRow(row)} does not match its known hash`;
  }

  /** Checks a row without a hash. Only older releases wrote these, so it must precede the chain. */
  private takeBare(row: StoredAuditEvent): void {
    if ((this.above?.place ?? 1) > 1) this.fault = `row ${row.id} ${MISSING_HASH}`;
    else this.bare = row;
  }

  /**
   * Checks that `row` directly follows `before`, which is the previous row or the last trimmed one.
   */
  private compare(row: StoredAuditEvent & AuditChainLink, before: AuditChainLink): void {
    const missing = row.place - before.place - 1;
    if (missing > 0) {
      this.fault = `${missing} row(s) removed before ${describeRow(row)}`;
    } else if (missing < 0 || hashAuditEvent(this.node, row.place, before.hash, row) !== row.hash) {
      this.fault = `${describeRow(row)} was changed or inserted`;
    }
  }

  end(): AuditChainVerification {
    const { kind, rows, above, gone } = this;
    const { place, hash } = this.newest ?? { place: 0, hash: '' };
    if (above !== null) {
      const last = highest([...gone.keys()].filter((each) => each < above.place));
      this.compare(above, { place: last, hash: gone.get(last) ?? '' });
    }
    const knownLast = highest([...this.known.keys()]);
    if (knownLast > place)
      this.fault ??= `${knownLast - place} row(s) removed after place ${place}`;
    return { kind, rows, place, hash, fault: this.fault };
  }
}

const highest = (places: readonly number[]): number =>
  places.reduce((last, each) => Math.max(last, each), 0);

const MISSING_HASH = 'has no hash: it was inserted, or written by an older release';

const describeRow = ({ id, place }: StoredAuditEvent): string => `row ${id} (place ${place})`;
