import { LEVEL_OF } from '@metad/contract';
import {
  recordHash,
  rejection,
  type DomainEvent,
  type RecordState,
  type Rejection,
  type StoredRecord,
} from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import { withoutManagedFields } from '@metad/kinds';
import {
  hasManagedFields,
  managedFieldsUpdate,
  usesLevel4Rules,
  usesManagedFields,
  type ActiveKinds,
  type KindDefinition,
  type KindRegistry,
  type ManagedRecordState,
} from '@metad/kinds/rules';
import type { RecordAddress } from '../next-record.js';
import { parentKeyOf } from '../records/parent-key.js';
import type { RecordStore } from '../records/record-store.js';
import { checkCapacity, checkConsumption } from './capacity.js';
import { checkNewChild } from './lifecycle.js';

/** The change of a parent's remainders that a change of its child causes. */
interface ParentUpdate {
  readonly address: RecordAddress;
  readonly before: StoredRecord;
  readonly event: DomainEvent;
}

/** Connects the rules of capacity and lifecycle to the records of one partition. */
export class ManagedFieldRules {
  private readonly affected: ReadonlySet<KindDefinition>;

  constructor(
    private readonly kinds: ActiveKinds,
    private readonly store: RecordStore,
  ) {
    this.affected = affectedKinds(kinds.registry);
  }

  /** Returns false for a kind whose writes need no check of capacity or lifecycle. */
  appliesTo(kind: KindDefinition): boolean {
    return this.affected.has(kind);
  }

  /** Rejects the commands of a compiled-in kind whose options need a higher feature level. */
  checkLevel({ kind, declaration }: KindDefinition, featureLevel: number): Rejection | null {
    if (featureLevel >= LEVEL_OF.managedFields || !usesLevel4Rules(declaration)) return null;
    const message = `the kind ${kind} requires feature level ${LEVEL_OF.managedFields}`;
    return rejection('RULE_VIOLATED', 'feature-level', message, { featureLevel });
  }

  /** Adds to a record's state what its decider needs to compute the managed fields. */
  stateOf(
    { kind: { kind, declaration, next }, namespace, key }: RecordAddress,
    state: RecordState,
    nextVersion: number,
  ): ManagedRecordState {
    if (!hasManagedFields(declaration)) return state;
    return {
      ...state,
      nextVersion,
      consumed: consumedOf(this.store, { kind, namespace, key }),
      skipsFinalizers: next === null && this.kinds.find(kind)?.withRecords === true,
    };
  }

  /** Returns a rejection if a write conflicts with the record's parent or children. */
  checkWrite(
    kind: KindDefinition,
    before: StoredRecord | null,
    after: StoredRecord,
  ): Rejection | null {
    return (
      checkCapacity(this.store.consumed, kind, before, after) ??
      this.checkParent(kind, before, after)
    );
  }

  /** Returns the update that a parent needs after a change of `child`, or null if it needs none. */
  parentUpdate(kind: KindDefinition, child: StoredRecord, version: number): ParentUpdate | null {
    const address = this.store.consumed.isConsumer(kind.kind) ? this.parentOf(kind, child) : null;
    const before = address && this.store.get(address.kind.kind, address.namespace, address.key);
    if (address === null || before === null) return null;
    const event = updateOf(this.store, address.kind, before, version);
    return event && { address, before, event };
  }

  private checkParent(
    kind: KindDefinition,
    before: StoredRecord | null,
    after: StoredRecord,
  ): Rejection | null {
    const { consumed } = this.store;
    const consumes = consumed.isConsumer(kind.kind);
    const address = consumes || before === null ? this.parentOf(kind, after) : null;
    if (address === null) return null;
    const parent = this.store.get(address.kind.kind, address.namespace, address.key);
    if (parent === null) {
      // Rules in TypeScript can create a record without the standard check of its parent.
      const message = `there is no ${address.kind.kind} ${address.key}`;
      return consumes && before === null
        ? rejection('RULE_VIOLATED', 'parent-exists', message)
        : null;
    }
    return (
      (before === null ? checkNewChild(address.kind, parent) : null) ??
      (consumes ? checkConsumption(consumed, address.kind, parent, before, after) : null)
    );
  }

  private parentOf(child: KindDefinition, record: StoredRecord): RecordAddress | null {
    const kind = parentKindOf(this.kinds.registry, child);
    const { namespace, value } = record;
    return kind && { kind, namespace, key: parentKeyOf(child.declaration, value) };
  }
}

/** Returns true if a record lacks a managed field of its kind or has an outdated remainder. */
export const hasOutdatedManagedFields = (
  store: RecordStore,
  kind: KindDefinition,
  record: StoredRecord,
): boolean => updateOf(store, kind, record, record.version + 1) !== null;

/** Returns the size of a record as `recordBytesMax` counts it: without its managed fields. */
export const unmanagedBytesOf = ({ declaration }: KindDefinition, record: StoredRecord): number =>
  recordHash({ ...record, value: withoutManagedFields(declaration, record.value) }).bytes;

function updateOf(
  store: RecordStore,
  { declaration }: KindDefinition,
  record: StoredRecord,
  nextVersion: number,
): DomainEvent | null {
  const { value, version } = record;
  const consumed = consumedOf(store, record);
  return managedFieldsUpdate(declaration, { value, version, nextVersion, consumed });
}

const consumedOf =
  (store: RecordStore, record: Pick<StoredRecord, 'kind' | 'namespace' | 'key'>) =>
  (remainder: string): bigint =>
    store.consumed.of(record, remainder).current;

const parentKindOf = (
  registry: KindRegistry,
  { declaration: { parent } }: KindDefinition,
): KindDefinition | null => (parent === undefined ? null : registry.kind(parent.kind));

const affectedKinds = memoizeByObject(
  (registry: KindRegistry) =>
    new Set(
      registry.kinds.filter(
        (kind) =>
          usesManagedFields(kind.declaration) ||
          usesManagedFields((kind.next ?? kind).declaration) ||
          parentKindOf(registry, kind)?.declaration.finalizers !== undefined,
      ),
    ),
);
