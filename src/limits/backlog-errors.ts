import { MetadError } from '@metad/contract';

const overloaded = (sender: string, requests: string, details: object): MetadError =>
  new MetadError(
    'OVERLOADED',
    `${sender} sends this node more ${requests} than it can finish in time; retry later`,
    { ...details },
  );

export const backlogError = (
  namespace: string,
  requests: string,
  retryAfterMs: number,
): MetadError =>
  overloaded(`the namespace ${namespace}`, requests, { namespace, limit: 'backlog', retryAfterMs });

export const clientBacklogError = (retryAfterMs: number): MetadError =>
  overloaded('the client', 'queries', { limit: 'backlog', retryAfterMs });
