import { hasSameJsonContent } from '@metad/eventsourcing';
import { change, reject, type Decision, type KindRules, type Rejection } from './decision.js';

type Name = { tenantId: string; resourceId: string };
type Resource = Name & { labels?: object; owner?: string; ttlMs?: number };
type Claim = Name & { owner: string; ttlMs?: number };
type Command =
  | { name: 'AssignResource'; data: Resource }
  | { name: 'ReleaseResource'; data: Name }
  | { name: 'ClaimOwnership' | 'ReleaseOwnership'; data: Claim }
  | { name: 'TransferOwnership'; data: Name & { from: string; to: string; ttlMs?: number } };

export const RESOURCE_RULES: KindRules<Resource, Command> = {
  kind: 'resource',
  commands: [
    'AssignResource',
    'ReleaseResource',
    'ClaimOwnership',
    'TransferOwnership',
    'ReleaseOwnership',
  ],
  keyFields: ['tenantId', 'resourceId'],

  decide(value, { name, data }, { expect, hasLeaseEnded }) {
    if (name === 'AssignResource') return assign(value, data);
    const { tenantId, resourceId } = data;
    if (value === null) {
      const message = `tenant ${tenantId} has no resource ${resourceId}`;
      return reject('NOT_FOUND', 'resource-exists', message);
    }
    const owner = hasLeaseEnded ? null : (value.owner ?? null);
    switch (name) {
      case 'ReleaseResource':
        if (owner !== null && expect?.['owner'] !== owner) {
          const message = `${owner} owns this resource; release the ownership first or expect this owner`;
          return reject('ALREADY_OWNED', 'resource-released-unowned', message, { owner });
        }
        return change('ResourceReleased', { tenantId, resourceId }, null);
      case 'ClaimOwnership':
        return claim(value, owner, data);
      case 'TransferOwnership':
        return owner === data.from
          ? change('OwnershipTransferred', data, withOwner(value, data.to, data.ttlMs))
          : rejectNonOwner('ownership-transferred-by-owner', data.from, owner);
      case 'ReleaseOwnership':
        return owner === data.owner
          ? change('OwnershipReleased', data, withoutOwner(value))
          : rejectNonOwner('ownership-released-by-owner', data.owner, owner);
    }
  },

  expire(value) {
    const { tenantId, resourceId, owner } = value;
    return change('OwnershipExpired', { tenantId, resourceId, owner }, withoutOwner(value));
  },
};

/** Replaces all fields except the ownership. */
function assign(value: Resource | null, data: Resource): Decision {
  const assigned = { ...data, labels: data.labels ?? {} };
  if (value !== null && hasSameJsonContent(withoutOwner(value), assigned)) return 'unchanged';
  const next =
    value?.owner === undefined ? assigned : withOwner(assigned, value.owner, value.ttlMs);
  return change('ResourceAssigned', assigned, next);
}

function claim(value: Resource, owner: string | null, data: Claim): Decision {
  const claimed = withOwner(value, data.owner, data.ttlMs);
  if (owner === null) return change('OwnershipClaimed', data, claimed);
  if (owner !== data.owner) {
    const message = `${owner} owns this resource until it releases it or its time to live is over`;
    return reject('ALREADY_OWNED', 'ownership-claimed-when-free', message, { owner });
  }
  if (value.ttlMs !== data.ttlMs) return change('OwnershipRenewed', data, claimed);
  return data.ttlMs === undefined ? 'unchanged' : 'renew';
}

function rejectNonOwner(rule: string, sender: string, owner: string | null): Rejection {
  const message = `${sender} does not own this resource; ${owner ?? 'nobody'} does`;
  return reject('RULE_VIOLATED', rule, message, { owner });
}

function withOwner(value: Resource, owner: string, ttlMs: number | undefined): Resource {
  return { ...withoutOwner(value), owner, ...(ttlMs !== undefined && { ttlMs }) };
}

function withoutOwner(value: Resource): Resource {
  const { owner: _owner, ttlMs: _ttlMs, ...assignment } = value;
  return assignment;
}
