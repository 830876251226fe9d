/** A successful lease claim or renewal, as observed by the client. */
export interface SeenGrant {
  readonly resource: string;
  readonly owner: string;
  readonly fence: number;
  /** Time of the request in milliseconds, on a monotonic clock shared by all clients. */
  readonly calledAt: number;
  readonly returnedAt: number;
}

/**
 * Checks that no lease ends early and that later grants have higher fences. A resource must not go
 * to another owner until the TTL has passed since the last renewal was sent, which is a lower bound
 * for the renewal's log time. The workload never releases a lease explicitly.
 */
export function checkLeases(grants: readonly SeenGrant[], ttlMs: number): string[] {
  const faults: string[] = [];
  for (const [resource, ofOne] of byResource(grants)) {
    const tenures = inOrderOfFences(ofOne);
    for (const [at, tenure] of tenures.entries()) {
      const next = tenures[at + 1];
      const owners = new Set(tenure.map(({ owner }) => owner));
      if (owners.size > 1) faults.push(`${resource}: one fence for ${[...owners].join(' and ')}`);
      if (!next) continue;
      const lastCall = Math.max(...tenure.map(({ calledAt }) => calledAt));
      const granted = Math.min(...next.map(({ returnedAt }) => returnedAt));
      const early = Math.round(lastCall + ttlMs - granted);
      if (early > 0) {
        const [from, to] = [tenure[0], next[0]];
        faults.push(
          `${resource}: the lease of ${from?.owner} (fence ${from?.fence}) ended ` +
            `${early} ms early, for ${to?.owner} (fence ${to?.fence})`,
        );
      }
    }
  }
  return faults;
}

function byResource(grants: readonly SeenGrant[]): Map<string, SeenGrant[]> {
  const groups = new Map<string, SeenGrant[]>();
  for (const grant of grants) {
    groups.set(grant.resource, [...(groups.get(grant.resource) ?? []), grant]);
  }
  return groups;
}

/** Groups grants by fence, in ascending order. Each group is one claim and its renewals. */
function inOrderOfFences(grants: readonly SeenGrant[]): SeenGrant[][] {
  const tenures = new Map<number, SeenGrant[]>();
  for (const grant of grants) {
    tenures.set(grant.fence, [...(tenures.get(grant.fence) ?? []), grant]);
  }
  return [...tenures].sort(([a], [b]) => a - b).map(([, tenure]) => tenure);
}
