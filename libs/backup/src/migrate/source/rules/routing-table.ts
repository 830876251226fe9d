import { hasSameJsonContent } from '@metad/eventsourcing';
import { change, reject, type Decision, type KindRules } from './decision.js';

type Match = { host?: string; pathPrefix?: string; headers?: Record<string, string> };
type Route = { routeId: string; match: Match; targets: { weight: number }[]; priority?: number };
type RoutingTable = { table: string; routes: Route[] };
type Command =
  | { name: 'PutRoute'; data: Route & { table: string } }
  | { name: 'RemoveRoute'; data: { table: string; routeId: string } };

export const ROUTING_TABLE_RULES: KindRules<RoutingTable, Command> = {
  kind: 'routing-table',
  commands: ['PutRoute', 'RemoveRoute'],
  keyFields: ['table'],

  decide(value, { name, data }) {
    const current = { table: data.table, routes: value?.routes ?? [] };
    return name === 'PutRoute' ? put(current, data) : remove(current, data.routeId);
  },
};

function put({ table, routes }: RoutingTable, data: Route): Decision {
  const { routeId, targets, priority = 0 } = data;
  if (targets.every(({ weight }) => weight === 0)) {
    const message = 'the weights of all targets are 0: no request could be sent anywhere';
    return reject('RULE_VIOLATED', 'route-has-weight', message);
  }
  const route = { routeId, match: normalizeMatch(data.match), targets, priority };
  const others = routes.filter((each) => each.routeId !== routeId);
  const conflict = others.find(
    (each) => each.priority === priority && hasSameJsonContent(each.match, route.match),
  );
  if (conflict !== undefined) {
    const message = `route ${conflict.routeId} has the same match and priority`;
    return reject('RULE_VIOLATED', 'routes-distinct', message, { routeId: conflict.routeId });
  }
  if (routes.some((each) => hasSameJsonContent(each, route))) return 'unchanged';
  const sorted = [...others, route].sort((a, b) => (a.routeId < b.routeId ? -1 : 1));
  return change('RoutePut', { table, ...route }, { table, routes: sorted });
}

function remove({ table, routes }: RoutingTable, routeId: string): Decision {
  const others = routes.filter((each) => each.routeId !== routeId);
  if (others.length === routes.length) {
    return reject('NOT_FOUND', 'route-exists', `routing table ${table} has no route ${routeId}`);
  }
  const next = others.length === 0 ? null : { table, routes: others };
  return change('RouteRemoved', { table, routeId }, next);
}

/** Converts the host and the header names to lower case, and removes a trailing slash. */
function normalizeMatch({ host, pathPrefix, headers = {} }: Match): Match {
  const pairs = Object.entries(headers).map(([name, text]) => [name.toLowerCase(), text] as const);
  return {
    ...(host !== undefined && { host: host.toLowerCase() }),
    ...(pathPrefix !== undefined && { pathPrefix: pathPrefix.replace(/\/$/, '') || '/' }),
    ...(pairs.length > 0 && { headers: Object.fromEntries(pairs) }),
  };
}
