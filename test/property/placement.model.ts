import { defined, isOver, isSame, plainRecord, textOf } from './kind-model.js';
import type { Fields, KindModel, ModelMoment, ModelRecord } from './kind-model.js';

/** Models tenants and resources together, because evicting a tenant depends on its resources. */
export class PlacementModel implements KindModel {
  readonly records = new Map<string, ModelRecord>();

  keyOf(command: string, data: Fields): string {
    const tenant = textOf(data, 'tenantId');
    if (command.endsWith('Tenant')) return `tenant:${tenant}`;
    return `resource:${tenant}/${textOf(data, 'resourceId')}`;
  }

  apply(command: string, data: Fields, at: ModelMoment): string {
    const key = this.keyOf(command, data);
    const record = this.records.get(key);
    if (command === 'PlaceTenant' || command === 'AssignResource') {
      return this.put(key, record, changed(record?.value ?? {}, data), at);
    }
    if (record === undefined) return 'NOT_FOUND';
    if (command === 'EvictTenant') {
      const prefix = `resource:${textOf(data, 'tenantId')}/`;
      if ([...this.records.keys()].some((one) => one.startsWith(prefix))) return 'RULE_VIOLATED';
      this.records.delete(key);
      at.nextVersion();
      return 'applied';
    }
    return this.applyToOwnership(command, data, record, at);
  }

  expire(record: ModelRecord, at: ModelMoment): void {
    disown(record, at);
  }

  private applyToOwnership(
    command: string,
    data: Fields,
    record: ModelRecord,
    at: ModelMoment,
  ): string {
    const owner = isOver(record, at.time) ? null : record.owner;
    switch (command) {
      case 'ReleaseResource':
        if (owner !== null && at.expect?.['owner'] !== owner) return 'ALREADY_OWNED';
        this.records.delete(this.keyOf(command, data));
        at.nextVersion();
        return 'applied';
      case 'ClaimOwnership':
        return claim(record, owner, data, at);
      case 'TransferOwnership':
        if (owner !== data['from']) return 'RULE_VIOLATED';
        grant(record, data['to'], lasting(record, data), at);
        return 'applied';
      case 'ReleaseOwnership':
        if (owner !== data['owner']) return 'RULE_VIOLATED';
        disown(record, at);
        return 'applied';
      default:
        throw new Error(command);
    }
  }

  private put(
    key: string,
    record: ModelRecord | undefined,
    value: Record<string, unknown>,
    at: ModelMoment,
  ): string {
    if (record === undefined) {
      this.records.set(key, plainRecord(value, at.nextVersion()));
      return 'applied';
    }
    if (isSame(record.value, value)) return 'noop';
    record.value = value;
    record.version = at.nextVersion();
    return 'applied';
  }
}

/** Merges `data` into a record. Omitted fields and labels are kept, and null removes them. */
function changed(before: Fields, data: Fields): Record<string, unknown> {
  const labels = { ...(data['labels'] === null ? {} : (before['labels'] as object | undefined)) };
  return defined({
    ...before,
    ...data,
    labels: defined({ ...labels, ...(data['labels'] as object | null | undefined) }),
  });
}

const lasting = (record: ModelRecord, { ttlMs }: Fields): unknown =>
  ttlMs === undefined ? record.ttlMs : ttlMs;

function claim(record: ModelRecord, owner: string | null, data: Fields, at: ModelMoment): string {
  const { owner: claimant } = data;
  if (owner !== null && owner !== claimant) return 'ALREADY_OWNED';
  if (owner === null) {
    grant(record, claimant, data['ttlMs'], at);
    return 'applied';
  }
  const ttlMs = lasting(record, data) ?? null;
  if (record.ttlMs === ttlMs) {
    record.since = at.time;
    return ttlMs === null ? 'noop' : 'applied';
  }
  const { fence } = record;
  grant(record, claimant, ttlMs, at);
  record.fence = fence;
  return 'applied';
}

function grant(record: ModelRecord, owner: unknown, ttlMs: unknown, at: ModelMoment): void {
  record.owner = owner as string;
  record.version = at.nextVersion();
  record.fence = record.version;
  record.since = at.time;
  record.ttlMs = (ttlMs as number | undefined) ?? null;
}

function disown(record: ModelRecord, at: ModelMoment): void {
  record.owner = null;
  record.version = at.nextVersion();
  record.fence = null;
  record.ttlMs = null;
}
