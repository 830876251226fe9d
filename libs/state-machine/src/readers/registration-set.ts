import { readerKeyOf, type ReaderAddress, type Registration } from './registration.js';

interface Limits {
  readonly perNamespaceMax: number;
  readonly perPartitionMax: number;
}

export type RegistrationsSnapshot = readonly (readonly [string, readonly Registration[]])[];

/** The registrations of one partition that share a pair of limits. */
export class RegistrationSet {
  private readonly byNamespace = new Map<string, Map<string, Registration>>();
  private size = 0;

  constructor(private readonly limits: Limits) {}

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
    return count < this.limits.perNamespaceMax && this.size < this.limits.perPartitionMax;
  }

  put(namespace: string, registration: Registration): void {
    if (this.find(namespace, registration) === null) this.size += 1;
    const registrations = this.byNamespace.get(namespace) ?? new Map<string, Registration>();
    this.byNamespace.set(namespace, registrations.set(readerKeyOf(registration), registration));
  }

  remove(namespace: string, address: ReaderAddress): void {
    const registrations = this.byNamespace.get(namespace);
    if (registrations?.delete(readerKeyOf(address))) this.size -= 1;
    if (registrations?.size === 0) this.byNamespace.delete(namespace);
  }

  /** The order is that of insertion, which all replicas share. */
  capture(): RegistrationsSnapshot {
    return this.namespaces().map((name) => [name, this.list(name)] as const);
  }
}
