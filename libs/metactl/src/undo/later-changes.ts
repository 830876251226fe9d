import type { RecordBody } from '@metad/contract';
import { fetchQueryPages } from '../records/query-request.js';
import type { MetactlSession } from '../session/metactl-session.js';
import type { ChangedRecord } from './changed-record.js';

/** An item of the query `GetHistory`. */
export interface PastChange {
  readonly record: RecordBody | null;
  readonly actor?: string;
  readonly provedBy?: string;
  readonly reason?: string;
}

/** Recognizes the empty patch with which a change of a kind converts a record. */
export const isRewrite = ({ actor, reason = '' }: PastChange): boolean =>
  actor === undefined && /^(a default of )?the kind \S+ was changed$/.test(reason);

/** Yields the changes of a record after its state `before`, oldest first. */
export type LaterChangeReader = (
  record: ChangedRecord,
) => AsyncIterable<PastChange> | Iterable<PastChange>;

/** `since` must not be later than the first change that the undo reverts. */
export const createLaterChangeReader = (
  session: MetactlSession,
  since: string,
): LaterChangeReader =>
  async function* ({ kind, namespace, id, before }) {
    const request = { params: { kind, id, from: since } };
    const pages = fetchQueryPages(session, 'GetHistory', request, Infinity, namespace);
    let isLater = false;
    for await (const { items } of pages) {
      for (const change of items as unknown as readonly PastChange[]) {
        // A removal has no version to compare, so the result begins with the first newer record.
        isLater ||= (change.record?.version ?? 0) > (before?.version ?? 0);
        if (isLater) yield change;
      }
    }
  };
