import { describe, it } from '@jest/globals';
import { deciderScenario } from '@metad/eventsourcing/testing';
import { routingTableDecider } from './routing-table.decider.js';
import { createTestEvent } from '@metad/eventsourcing/testing';

const table = deciderScenario(routingTableDecider);
const targets = [{ backend: 'blue', weight: 1 }];
const r1 = { routeId: 'r1', match: { host: 'a.example.org' }, targets, priority: 0 };
const r2 = { routeId: 'r2', match: { pathPrefix: '/v2' }, targets, priority: 0 };
const put = (route: typeof r1 | typeof r2) =>
  createTestEvent('RoutePut', { table: 'web', ...route });
const named = (routeId: string) => ({ table: 'web', routeId });

describe('PutRoute', () => {
  it('creates the table with its first route', () => {
    table
      .given()
      .when('PutRoute', { ...named('r1'), match: { host: 'a.example.org' }, targets })
      .then(put(r1))
      .thenRecord({ table: 'web', routes: [r1] });
  });

  it('normalises matches to lower case without a trailing slash', () => {
    table
      .given()
      .when('PutRoute', {
        ...named('r1'),
        match: { host: 'A.Example.ORG', pathPrefix: '/v1/', headers: { 'X-Env': 'Prod' } },
        targets,
      })
      .thenRecord({
        table: 'web',
        routes: [
          {
            ...r1,
            match: { host: 'a.example.org', pathPrefix: '/v1', headers: { 'x-env': 'Prod' } },
          },
        ],
      });
  });

  it('replaces a route as a whole and keeps the table in order', () => {
    table
      .given(put(r2), put(r1))
      .when('PutRoute', { ...named('r2'), match: {}, targets, priority: 7 })
      .thenRecord({ table: 'web', routes: [r1, { ...r2, match: {}, priority: 7 }] });
  });

  it('changes nothing if an identical route exists', () => {
    table
      .given(put(r1))
      .when('PutRoute', { ...named('r1'), match: { host: 'A.example.org' }, targets })
      .thenNothing();
  });

  it('is rejected if another route has the same match and priority', () => {
    table
      .given(put(r2))
      .when('PutRoute', { ...named('r3'), match: { pathPrefix: '/v2/' }, targets })
      .thenRejected('RULE_VIOLATED', 'routes-distinct');
  });

  it('is accepted with the same match and another priority', () => {
    table
      .given(put(r2))
      .when('PutRoute', { ...named('r3'), match: { pathPrefix: '/v2' }, targets, priority: 1 })
      .then(createTestEvent('RoutePut', { table: 'web', ...r2, routeId: 'r3', priority: 1 }));
  });

  it('is rejected if all weights are 0', () => {
    table
      .given()
      .when('PutRoute', { ...named('r1'), match: {}, targets: [{ backend: 'b', weight: 0 }] })
      .thenRejected('RULE_VIOLATED', 'route-has-weight');
  });
});

describe('RemoveRoute', () => {
  it('removes one route, and removes the table with its last route', () => {
    table
      .given(put(r1), put(r2))
      .when('RemoveRoute', named('r1'))
      .thenRecord({ table: 'web', routes: [r2] });
    table.given(put(r1)).when('RemoveRoute', named('r1')).thenRecord(null);
  });

  it('is rejected for a route that does not exist', () => {
    table
      .given(put(r1), createTestEvent('RouteRemoved', named('r1')))
      .when('RemoveRoute', named('r1'))
      .thenRejected('NOT_FOUND', 'route-exists');
  });
});
