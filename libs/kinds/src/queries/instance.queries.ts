import { instanceKindDeclaration } from '../index.js';
import { z } from 'zod';
import { deriveKindQueries } from './queries.js';
import type { KindQueries } from './kind-queries.js';
import { defineListQuery } from './query-definition.js';

const listServices = defineListQuery({
  name: 'ListServices',
  params: z.strictObject({}),
  projection: 'instance',
  dependsOn: () => ({ kind: instanceKindDeclaration.kind }),
  from: `(SELECT namespace, service, count(*)::integer AS instances FROM instance
    GROUP BY namespace, service) s`,
  columns: 'namespace, service, instances',
  order: ['namespace', 'service'],
  filters: {},
  toItem: ({ namespace, service, instances }) => ({ namespace, service, instances }),
});

const derived = deriveKindQueries(instanceKindDeclaration);

export const INSTANCE_QUERIES: KindQueries = {
  ...derived,
  queries: [...derived.queries, listServices],
};
