/** Keeps an instance from serving the rows that another cluster has left in its schema. */
import type { ClusterInquiries } from './cluster-inquiries.js';
import { positionOf, type ModelState } from './model-state.js';
import { incarnationOf } from './positions.js';
import type { SchemaLease } from './schema-lease.js';

/**
 * The rows are the cluster's own if it descends from their incarnation. A cluster that does not answer
 * proves nothing, so an instance that starts during an outage serves the rows.
 */
export class RowOrigin {
  /** True if the latest state had another cluster's rows, or null before the first look. */
  isForeign: boolean | null = null;
  /** What the cluster has answered, for one pair of its own incarnation and that of the rows. */
  private answer: { readonly pair: string; readonly isForeign: boolean } | null = null;

  constructor(
    private readonly lease: Pick<SchemaLease, 'incarnation' | 'isOfOtherCluster'>,
    private readonly inquiries: Pick<ClusterInquiries, 'readLineage'>,
  ) {}

  /** Returns true if the rows are another cluster's. The lease must have seen the same state. */
  async examine({ live }: ModelState): Promise<boolean> {
    this.isForeign = this.lease.isOfOtherCluster || (await this.isUnrelated(positionOf(live)));
    return this.isForeign;
  }

  private async isUnrelated(position: string | null): Promise<boolean> {
    const own = this.lease.incarnation;
    if (position === null || own === null || incarnationOf(position) === own) return false;
    const pair = `${own} ${incarnationOf(position)}`;
    if (this.answer?.pair === pair) return this.answer.isForeign;
    const lineage = await this.inquiries.readLineage(position).catch(() => null);
    // Rows of another incarnation are not served before the cluster has vouched for them.
    if (lineage === null) return this.isForeign ?? true;
    this.answer = { pair, isForeign: lineage.restores === null };
    return this.answer.isForeign;
  }
}
