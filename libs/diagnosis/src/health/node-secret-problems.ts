import type { NodeReport } from '@metad/contract/node-report';

/** Such a cluster was founded by a release before 0.11, or began with one node. */
export function findWeakNodeSecrets(reports: readonly NodeReport[]): string[] {
  const weaknesses = new Set(reports.flatMap(({ facts }) => facts.nodeSecretWeakness ?? []));
  return [...weaknesses].map((weakness) => {
    const nodes = reports
      .filter(({ facts }) => facts.nodeSecretWeakness === weakness)
      .map(({ node }) => node);
    return `METAD_NODE_SECRET ${weakness} on ${nodes.join(', ')}, so another user of the broker can act as a node; see "Node secret" in docs/operations/security.md`;
  });
}
