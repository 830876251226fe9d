import { READ_MODEL_LIMITS, READER_LIMITS } from '@metad/contract';
import { RegistrationSet, type RegistrationsSnapshot } from './registration-set.js';
import {
  isModel,
  readerKeyOf,
  type Reader,
  type ReaderAddress,
  type Registration,
} from './registration.js';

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
  readonly namespaces: RegistrationsSnapshot;
  /** Never present below feature level 9. */
  readonly models?: RegistrationsSnapshot;
}

/**
 * The replicated registrations of named readers and read models. They are not records and cause no events, so
 * watches, lists, exports, quotas and the history never see them. A new incarnation starts without any.
 */
export class ReaderTable {
  /** The partition's age at its first `readers` entry, or null before that entry. */
  sinceAge: number | null = null;
  readonly models = new RegistrationSet(READ_MODEL_LIMITS);
  private readonly readers = new RegistrationSet(READER_LIMITS);

  /** Returns the namespaces that have named readers. */
  namespaces(): string[] {
    return this.readers.namespaces();
  }

  /** Returns the named readers of a namespace. */
  list(namespace: string): Registration[] {
    return this.readers.list(namespace);
  }

  find(namespace: string, address: ReaderAddress): Registration | null {
    return this.setOf(address).find(namespace, address);
  }

  hasRoomFor(namespace: string, address: ReaderAddress): boolean {
    return this.setOf(address).hasRoomFor(namespace, address);
  }

  /** Applies the entry `index`, and returns the keys of the readers that it has registered. */
  apply(payload: ReadersEntryPayload, index: number, age: number): string[] {
    const { namespace, register = [], lapse = [], remove = [] } = payload;
    this.sinceAge ??= age;
    const matching = (target: Target): Registration[] => {
      const found = this.find(namespace, target);
      return found !== null && found.version === (target.version ?? found.version) ? [found] : [];
    };
    for (const found of remove.flatMap(matching)) this.setOf(found).remove(namespace, found);
    for (const found of lapse.flatMap(matching))
      if (!found.isLapsed) this.put(namespace, { ...found, version: index, isLapsed: true });
    return register.flatMap((reader) => {
      if (!this.hasRoomFor(namespace, reader)) return [];
      this.put(namespace, { ...reader, version: index });
      return [readerKeyOf(reader)];
    });
  }

  capture(): ReaderTableSnapshot {
    const models = this.models.capture();
    return {
      sinceAge: this.sinceAge,
      namespaces: this.readers.capture(),
      ...(models.length > 0 && { models }),
    };
  }

  restore({ sinceAge, namespaces, models = [] }: ReaderTableSnapshot): void {
    this.sinceAge = sinceAge;
    for (const [namespace, registrations] of [...namespaces, ...models])
      for (const registration of registrations) this.put(namespace, registration);
  }

  private put(namespace: string, registration: Registration): void {
    this.setOf(registration).put(namespace, registration);
  }

  private setOf(address: ReaderAddress): RegistrationSet {
    return isModel(address) ? this.models : this.readers;
  }
}
