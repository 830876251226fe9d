import { readerKeyOf, type Reader, type ReaderAddress, type Registration } from './registration.js';

export interface RegistrationLimits {
  readonly perNameMax?: number;
  readonly perNamespaceMax: number;
  readonly perPartitionMax: number;
}

export type RegistrationsSnapshot = readonly (readonly [string, readonly Registration[]])[];

/** The registrations of one partition that share their limits. */
export class RegistrationSet {
  private readonly byNamespace = new Map<string, Map<string, Registration>>();
  private readonly countsByName = new Map<string, number>();
  private size = 0;

  namespaces(): string[] {
    return [...this.byNamespace.keys()];
  }

  list(namespace: string): Registration[] {
    return [...(this.byNamespace.get(namespace)?.values() ?? [])];
  }

  /** Returns true if a read model of any namespace in this partition reads all namespaces. */
  hasModelOverAll(): boolean {
    return this.namespaces().some((name) => this.list(name).some(({ over }) => over !== undefined));
  }

  find(namespace: string, address: ReaderAddress): Registration | null {
    return this.byNamespace.get(namespace)?.get(readerKeyOf(address)) ?? null;
  }

  /**
   * With `perNameMax`, a name must also have fewer registrations than there are free places. A name
   * that leaks registrations thus takes at most half of the room that the others have left.
   */
  hasRoomFor(namespace: string, reader: Reader, limits: RegistrationLimits): boolean {
    if (this.find(namespace, reader) !== null) return true;
    const { perNameMax, perNamespaceMax, perPartitionMax } = limits;
    const count = this.byNamespace.get(namespace)?.size ?? 0;
    const free = Math.min(perNamespaceMax - count, perPartitionMax - this.size);
    if (perNameMax === undefined) return free > 0;
    return (this.countsByName.get(`${namespace}/${reader.name}`) ?? 0) < Math.min(perNameMax, free);
  }

  put(namespace: string, registration: Registration): void {
    const replaced = this.find(namespace, registration);
    if (replaced !== null) this.count(namespace, replaced, -1);
    this.count(namespace, registration, 1);
    const registrations = this.byNamespace.get(namespace) ?? new Map<string, Registration>();
    this.byNamespace.set(namespace, registrations.set(readerKeyOf(registration), registration));
  }

  remove(namespace: string, address: ReaderAddress): void {
    const registrations = this.byNamespace.get(namespace);
    const removed = this.find(namespace, address);
    if (removed !== null) this.count(namespace, removed, -1);
    registrations?.delete(readerKeyOf(address));
    if (registrations?.size === 0) this.byNamespace.delete(namespace);
  }

  /** The order is that of insertion, which all replicas share. */
  capture(): RegistrationsSnapshot {
    return this.namespaces().map((name) => [name, this.list(name)] as const);
  }

  private count(namespace: string, { name }: Reader, change: 1 | -1): void {
    const key = `${namespace}/${name}`;
    const count = (this.countsByName.get(key) ?? 0) + change;
    if (count === 0) this.countsByName.delete(key);
    else this.countsByName.set(key, count);
    this.size += change;
  }
}
