import { READER_LIMITS, type ReaderIdentity } from '@metad/contract';

/** Identifies a reader within its namespace. */
export interface ReaderAddress {
  readonly kind: string;
  readonly id: string;
}

export type Reader = ReaderIdentity & ReaderAddress;

export interface Registration extends Reader {
  /** The index of the entry that registered the reader or marked it as lapsed. */
  readonly version: number;
  /** A lapsed reader gets no confirmation until it has been registered again. */
  readonly isLapsed?: true;
}

/** A change with a `version` has no effect on any other version of the registration. */
type Target = ReaderAddress & { readonly version?: number };

export interface ReadersEntryPayload {
  readonly namespace: string;
  readonly register?: readonly Reader[];
  readonly lapse?: readonly Target[];
  readonly remove?: readonly Target[];
}

export interface ReaderTableSnapshot {
  readonly sinceAge: number | null;
  readonly namespaces: readonly (readonly [string, readonly Registration[]])[];
}

export const readerKeyOf = ({ kind, id }: ReaderAddress): string => `${kind}/${id}`;

/**
 * The replicated registrations of named readers. They are not records and cause no events, so watches,
 * lists, exports, quotas and the history never see them. A new incarnation starts without any.
 */
export class ReaderTable {
  /** The partition's age at its first `readers` entry, or null before that entry. */
  sinceAge: number | null = null;
  private readonly byNamespace = new Map<string, Map<string, Registration>>();
  private size = 0;

  namespaces(): string[] {
    return [...this.byNamespace.keys()];
  }

  list(namespace: string): Registration[] {
    return [...(this.byNamespace.get(namespace)?.values() ?? [])];
  }

  find(namespace: string, address: ReaderAddress): Registration | null {
    return this.byNamespace.get(namespace)?.get(readerKeyOf(address)) ?? null;
  }

  hasRoomFor(namespace: string, address: ReaderAddress): boolean {
    if (this.find(namespace, address) !== null) return true;
    const count = this.byNamespace.get(namespace)?.size ?? 0;
    return count < READER_LIMITS.perNamespaceMax && this.size < READER_LIMITS.perPartitionMax;
  }

  /** Applies the entry `index`, and returns the keys of the readers that it has registered. */
  apply(payload: ReadersEntryPayload, index: number, age: number): string[] {
    const { namespace, register = [], lapse = [], remove = [] } = payload;
    this.sinceAge ??= age;
    const matching = (target: Target): Registration[] => {
      const found = this.find(namespace, target);
      return found !== null && found.version === (target.version ?? found.version) ? [found] : [];
    };
    for (const found of remove.flatMap(matching)) this.remove(namespace, found);
    for (const found of lapse.flatMap(matching))
      if (!found.isLapsed) this.put(namespace, { ...found, version: index, isLapsed: true });
    return register.flatMap((reader) => {
      if (!this.hasRoomFor(namespace, reader)) return [];
      this.put(namespace, { ...reader, version: index });
      return [readerKeyOf(reader)];
    });
  }

  /** The order is that of insertion, which all replicas share. */
  capture(): ReaderTableSnapshot {
    const namespaces = this.namespaces().map((name) => [name, this.list(name)] as const);
    return { sinceAge: this.sinceAge, namespaces };
  }

  restore({ sinceAge, namespaces }: ReaderTableSnapshot): void {
    this.sinceAge = sinceAge;
    for (const [namespace, registrations] of namespaces)
      for (const registration of registrations) this.put(namespace, registration);
  }

  private put(namespace: string, registration: Registration): void {
    if (this.find(namespace, registration) === null) this.size += 1;
    const registrations = this.byNamespace.get(namespace) ?? new Map<string, Registration>();
    this.byNamespace.set(namespace, registrations.set(readerKeyOf(registration), registration));
  }

  private remove(namespace: string, address: ReaderAddress): void {
    const registrations = this.byNamespace.get(namespace);
    if (registrations?.delete(readerKeyOf(address))) this.size -= 1;
    if (registrations?.size === 0) this.byNamespace.delete(namespace);
  }
}
