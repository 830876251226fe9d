import type { AuditEventKind, StoredAuditEvent } from './audit-event.js';
import {
  hashAuditEvent,
  parseAuditGapEvent,
  parseAuditLogTruncationEvent,
  type AuditChainLink,
} from './audit-chain.js';

export interface AuditChainVerification {
  readonly kind: AuditEventKind;
  readonly rows: number;
  /**
   * The sequence number (`place`) and hash of the newest audit row. An operator who stores them
   * elsewhere can later detect that the hash chain was rewritten.
   */
  readonly place: number;
  readonly hash: string;
  /** Describes the oldest row that was tampered with, or null if the chain is intact. */
  readonly fault: string | null;
  /** The ranges of sequence numbers that the chain records as lost, oldest first, if any. */
  readonly gaps?: readonly { readonly from: number; readonly to: number }[];
}

/**
 * Verifies one audit hash chain, reading from the newest row to the oldest. It detects changed,
 * removed and inserted rows unless all later hashes were recomputed. A rewritten or truncated chain
 * can be detected only with hashes that were kept elsewhere (`known`).
 */
export class AuditChainVerifier {
  private rows = 0;
  private readonly gaps: { from: number; to: number }[] = [];
  private newest: AuditChainLink | null = null;
  /**
   * The audit row that was checked most recently. Each row's hash covers the hash of the row before
   * it. Rows are read newest first, so this row's hash can be verified only after the next row is
   * read.
   */
  private above: (StoredAuditEvent & AuditChainLink) | null = null;
  /** The most recently read audit row if that row has no hash, and otherwise null. */
  private bare: StoredAuditEvent | null = null;
  /**
   * For each deletion of old audit rows, the hash of the newest deleted row, keyed by that row's
   * sequence number.
   */
  private readonly gone = new Map<number, string>([[0, '']]);
  /**
   * The most recently found tampering error. Rows are read newest first, so this error concerns the
   * oldest affected row.
   */
  private fault: string | null = null;

  constructor(
    private readonly node: string,
    private readonly kind: AuditEventKind,
    private readonly known: ReadonlyMap<number, string> = new Map(),
  ) {}

  /**
   * Checks one audit row against the hash chain. Rows must be passed newest first. Rows whose event
   * kind belongs to another chain are ignored.
   */
  take(row: StoredAuditEvent): void {
    if (row.kind !== this.kind) return;
    this.rows += 1;
    const { place, hash } = row;
    if (place === null || hash === null) return this.takeBare(row);
    if (this.bare !== null) this.fault = `row ${this.bare.id} ${MISSING_HASH}`;
    this.bare = null;
    const { above } = this;
    if (above !== null) this.compare(above, { place, hash });
    const last = parseAuditLogTruncationEvent(row);
    if (last !== null) this.gone.set(last.place, last.hash);
    this.newest ??= { place, hash };
    this.above = { ...row, place, hash };
    if ((this.known.get(place) ?? hash) !== hash)
      this.fault = `${describeRow(row)} does not match its known hash`;
  }

  /**
   * Checks an audit row that has no hash. Only older releases wrote such rows, so the row is valid
   * only if it is older than every hashed row.
   */
  private takeBare(row: StoredAuditEvent): void {
    if ((this.above?.place ?? 1) > 1) this.fault = `row ${row.id} ${MISSING_HASH}`;
    else this.bare = row;
  }

  /**
   * Checks that `row` directly follows `before` in the hash chain, and records an error if not.
   * `before` is the previous stored row, or the newest row that retention deleted.
   */
  private compare(row: StoredAuditEvent & AuditChainLink, before: AuditChainLink): void {
    const gap = parseAuditGapEvent(row);
    const missing = (gap?.kept.place ?? row.place - 1) - before.place;
    const meetsGap =
      gap === null || (gap.kept.hash === before.hash && gap.lost.place === row.place - 1);
    const hash = hashAuditEvent(this.node, row.place, (gap?.lost ?? before).hash, row);
    if (missing > 0) {
      this.fault = `${missing} row(s) removed before ${describeRow(row)}`;
    } else if (missing < 0 || !meetsGap || hash !== row.hash) {
      this.fault = `${describeRow(row)} was changed or inserted`;
    } else if (gap !== null) {
      this.gaps.unshift({ from: gap.kept.place + 1, to: gap.lost.place });
    }
  }

  end(): AuditChainVerification {
    const { kind, rows, above, gone, gaps } = this;
    const { place, hash } = this.newest ?? { place: 0, hash: '' };
    if (above !== null) {
      const last = highest([...gone.keys()].filter((each) => each < above.place));
      this.compare(above, { place: last, hash: gone.get(last) ?? '' });
    }
    const knownLast = highest([...this.known.keys()]);
    if (knownLast > place)
      this.fault ??= `${knownLast - place} row(s) removed after place ${place}`;
    // Anyone who can write the table can forge a gap, so a gap does not excuse a known row.
    const lost = [...this.known.keys()].find((each) =>
      gaps.some(({ from, to }) => from <= each && each <= to),
    );
    if (lost !== undefined) this.fault ??= `the known row at place ${lost} was lost in a gap`;
    return { kind, rows, place, hash, fault: this.fault, ...(gaps.length > 0 && { gaps }) };
  }
}

const highest = (places: readonly number[]): number =>
  places.reduce((last, each) => Math.max(last, each), 0);

const MISSING_HASH = 'has no hash: it was inserted, or written by an older release';

const describeRow = ({ id, place }: StoredAuditEvent): string => `row ${id} (place ${place})`;
