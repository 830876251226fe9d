import { invariant } from '@metad/foundation';

/** A kind and a namespace: what many records have in common. */
export interface RecordName {
  readonly kind: string;
  readonly namespace: string;
}

/** What one namespace has of a partition, in records of all kinds. */
export interface NamespaceShare {
  readonly records: number;
  /** Bytes that they take in memory. */
  readonly bytes: number;
}

const NOTHING: NamespaceShare = { records: 0, bytes: 0 };

/** Numbers for the names that records bear now; the number of one that is gone is given again. */
export class RecordNames {
  private readonly numbers = new Map<string, Map<string, number>>();
  private readonly names: (RecordName | null)[] = [];
  private readonly counts: number[] = [];
  /** By number: names of one namespace have the same. */
  private readonly shares: { records: number; bytes: number }[] = [];
  private readonly byNamespace = new Map<string, { records: number; bytes: number }>();
  private readonly gaps: number[] = [];

  /** The number of a name; -1 when no record bears it. */
  find(kind: string, namespace: string): number {
    return this.numbers.get(kind)?.get(namespace) ?? -1;
  }

  nameOf(number: number): RecordName {
    const name = this.names[number];
    invariant(name !== null && name !== undefined, 'a record bears a name that is known');
    return name;
  }

  shareOf(namespace: string): NamespaceShare {
    return this.byNamespace.get(namespace) ?? NOTHING;
  }

  /** Of every namespace that has records. */
  get namespaces(): ReadonlyMap<string, NamespaceShare> {
    return this.byNamespace;
  }

  /** Records of this name take so many bytes more. */
  grow(number: number, bytes: number): void {
    (this.shares[number] as { bytes: number }).bytes += bytes;
  }

  /** One more record bears this name, whose number is returned. */
  add(kind: string, namespace: string): number {
    let namespaces = this.numbers.get(kind);
    if (namespaces === undefined) {
      namespaces = new Map<string, number>();
      this.numbers.set(kind, namespaces);
    }
    let number = namespaces.get(namespace);
    if (number === undefined) {
      number = this.gaps.pop() ?? this.names.length;
      namespaces.set(namespace, number);
      this.names[number] = { kind, namespace };
      this.counts[number] = 0;
      const share = this.byNamespace.get(namespace) ?? { records: 0, bytes: 0 };
      this.byNamespace.set(namespace, share);
      this.shares[number] = share;
    }
    this.counts[number] = (this.counts[number] as number) + 1;
    (this.shares[number] as { records: number }).records += 1;
    return number;
  }

  /** One record fewer bears it. */
  remove(number: number): void {
    const left = (this.counts[number] as number) - 1;
    this.counts[number] = left;
    const share = this.shares[number] as { records: number };
    share.records -= 1;
    if (left > 0) return;
    const { kind, namespace } = this.nameOf(number);
    if (share.records === 0) this.byNamespace.delete(namespace);
    this.numbers.get(kind)?.delete(namespace);
    this.names[number] = null;
    this.gaps.push(number);
  }

  /** Those of one kind and one namespace, of all where null; by number, and null for the others. */
  select(kind: string | null, namespace: string | null): readonly (RecordName | null)[] {
    return this.names.map((name) => {
      const isWanted =
        (kind ?? name?.kind) === name?.kind && (namespace ?? name?.namespace) === name?.namespace;
      return isWanted ? name : null;
    });
  }

  /** How many records bear one of these names. */
  countAll(names: readonly (RecordName | null)[]): number {
    return names.reduce(
      (sum, name, at) => sum + (name === null ? 0 : (this.counts[at] as number)),
      0,
    );
  }
}
