import type { Route, RouteMatch, RoutingTableData, RoutingTableEvents } from '../../../index.js';
import { accept, reject, hasSameJsonContent } from '@metad/eventsourcing';
import type { Decider, Decision, DomainEventUnion } from '@metad/eventsourcing';
import type { SetRecordHandler } from '../../kind.js';
import { normalizeRouteMatch, totalRouteWeight } from '../../../shards-and-routes/route-match.js';
import type { PutRoute, RemoveRoute, RoutingTableCommand } from './routing-table.commands.js';

type RoutingTableEvent = DomainEventUnion<RoutingTableEvents>;
type Verdict = Decision<RoutingTableEvent>;

/**
 * Decides routing table commands. A table is created with its first route and removed with its
 * last. `PutRoute` always replaces a whole route.
 */
export const routingTableDecider: Decider<
  RoutingTableData,
  RoutingTableCommand,
  RoutingTableEvent
> = {
  decide({ value }, command) {
    switch (command.name) {
      case 'PutRoute':
        return put(value, command.data);
      case 'RemoveRoute':
        return remove(value, command.data);
    }
  },

  evolve(value, event) {
    const { table, routeId } = event.data;
    const others = (value?.routes ?? []).filter((route) => route.routeId !== routeId);
    switch (event.type) {
      case 'RoutePut': {
        const { match, targets, priority } = event.data;
        return { table, routes: sortRoutes([...others, { routeId, match, targets, priority }]) };
      }
      case 'RouteRemoved':
        return others.length === 0 ? null : { table, routes: others };
    }
  },
};

function put(value: RoutingTableData | null, { table, ...said }: PutRoute): Verdict {
  const route = routeOf(said);
  const routes = value?.routes ?? [];
  return checkRoute(routes, route) ?? accept(...putIn(table, routes, route));
}

const routeOf = ({ routeId, match, targets, priority = 0 }: Omit<PutRoute, 'table'>): Route => ({
  routeId,
  match: normalizeRouteMatch(match as RouteMatch),
  targets,
  priority,
});

/**
 * Returns a rejection if all targets of `route` have weight 0, or if one of `routes` has the same
 * match conditions and priority. Returns null otherwise.
 */
function checkRoute(routes: readonly Route[], route: Route): Verdict | null {
  if (totalRouteWeight(route) === 0) {
    const message = 'the weights of all targets are 0: no request could be sent anywhere';
    return reject('RULE_VIOLATED', 'route-has-weight', message);
  }
  const conflict = findConflictingRoute(routes, route);
  if (conflict === null) return null;
  const message = `route ${conflict.routeId} has the same match and priority`;
  return reject('RULE_VIOLATED', 'routes-distinct', message, { routeId: conflict.routeId });
}

/** Returns the event that puts a route, or no event if the table already has an identical route. */
function putIn(table: string, routes: readonly Route[], route: Route): RoutingTableEvent[] {
  const present = routes.find(({ routeId }) => routeId === route.routeId);
  if (present !== undefined && hasSameJsonContent(present, route)) return [];
  return [{ type: 'RoutePut', data: { table, ...route } }];
}

/**
 * Overwrites a whole routing table for the `SetRecord` command. Returns the events that add,
 * replace and remove routes to turn `before` into `after`.
 */
export const overwriteRoutingTable: SetRecordHandler<RoutingTableData> = (before, after) => {
  const { table } = (before ?? after) as RoutingTableData;
  const present = before?.routes ?? [];
  const wanted = (after?.routes ?? []).map((route) => routeOf(route as Omit<PutRoute, 'table'>));
  for (const route of wanted) {
    const fault = checkRoute(wanted, route);
    if (fault !== null) return fault;
  }
  const puts = wanted.flatMap((route) => putIn(table, present, route));
  const gone = present.filter(({ routeId }) => !wanted.some((one) => one.routeId === routeId));
  const removals = gone.map(({ routeId }) => ({ type: 'RouteRemoved', data: { table, routeId } }));
  // If all old routes are being removed, add one new route first, because a routing table is
  // deleted when its last route is removed.
  const first = gone.length === present.length ? puts.splice(0, 1) : [];
  return accept(...first, ...removals, ...puts);
};

function remove(value: RoutingTableData | null, { table, routeId }: RemoveRoute): Verdict {
  const isThere = value?.routes.some((route) => route.routeId === routeId) ?? false;
  if (!isThere) {
    const message = `routing table ${table} has no route ${routeId}`;
    return reject('NOT_FOUND', 'route-exists', message);
  }
  return accept({ type: 'RouteRemoved', data: { table, routeId } });
}

const sortRoutes = (routes: Route[]): Route[] =>
  routes.sort((a, b) => (a.routeId < b.routeId ? -1 : 1));

/**
 * Returns another route that has the same match conditions and priority as `route`, or null if
 * there is none. Two such routes would compete for the same requests.
 */
function findConflictingRoute(routes: readonly Route[], route: Route): Route | null {
  const conflict = routes.find(
    ({ routeId, priority, match }) =>
      routeId !== route.routeId &&
      priority === route.priority &&
      hasSameJsonContent(match, route.match),
  );
  return conflict ?? null;
}
