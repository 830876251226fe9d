import type { ChangeOrigin, CommandPrecondition } from '@metad/contract';

/**
 * One step of a batch or transaction. The step `{ command: 'check', data: { kind, id }, expect }`
 * tests a record without writing it.
 */
export interface BatchEntry {
  readonly command: string;
  readonly data: object;
  readonly expect?: CommandPrecondition;
  /** See `CommandOptions.knownFields`. */
  readonly knownFields?: readonly string[];
  /** See `CommandOptions.ifExists`. */
  readonly ifExists?: boolean;
}

export interface CommandsForAllRecordKinds {
  Batch: { readonly commands: readonly BatchEntry[] };
}

type Plain = Readonly<Record<string, unknown>>;

/** Selects records of one kind. `id` is an id prefix, and `where` holds the kind's list filters. */
interface Selection<KindName> {
  readonly kind: KindName;
  readonly id?: string;
  readonly where?: Plain;
  readonly awaits?: 'reconciliation' | 'cleanup';
}

export interface QueriesForAllRecordKinds<KindName> {
  GetHistory: {
    params: {
      readonly kind: KindName;
      readonly id: string;
      readonly from?: string;
      readonly to?: string;
      readonly newestFirst?: boolean;
    };
    items: Plain & ChangeOrigin;
  };
  GetAsOf: {
    params: { readonly kind: KindName; readonly id: string; readonly at: string };
    item: Plain;
  };
  ChangedSince: RecentChanges<KindName>;
  BatchesSince: RecentChanges<KindName>;
  GetCommandOutcome: {
    /** Omit `key` for a transaction. All partitions are then searched. */
    params: { readonly commandId: string; readonly key?: string };
    item: Plain;
  };
  Browse: {
    params: Selection<KindName> & { readonly order?: string; readonly longestFirst?: boolean };
    items: Plain;
  };
  Facets: { params: Selection<KindName>; items: Plain };
  CountBy: { params: Selection<KindName> & { readonly field: string }; items: Plain };
}

interface RecentChanges<KindName> {
  params: {
    readonly since: string;
    readonly kind?: KindName;
    readonly id?: string;
    readonly actor?: string;
  };
  items: Plain;
}
