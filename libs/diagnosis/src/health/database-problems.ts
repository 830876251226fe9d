import type { NodeReport } from '@metad/contract/node-report';

/** Returns one warning for each cause. A node that has withdrawn from its database has its own warning. */
export function findDatabaseFailures(reports: readonly NodeReport[]): string[] {
  const nodesByCause = new Map<string, string[]>();
  for (const { node, facts } of reports) {
    const { databaseFailure: cause, withdrawal } = facts;
    if (cause !== null && withdrawal === null)
      nodesByCause.set(cause, [...(nodesByCause.get(cause) ?? []), node]);
  }
  return [...nodesByCause].map(
    ([cause, nodes]) => `${nodes.join(', ')} cannot use the database: ${cause}`,
  );
}
