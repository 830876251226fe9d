import { describe, expect, it } from '@jest/globals';
import { logIndex, partitionId } from '@metad/foundation';
import {
  AppliedLog,
  assigned,
  partitionsUpTo,
  placed,
} from '../../test/fixtures/projection/applied-log.js';
import { allDefinitions } from '../../test/fixtures/projection/read-model.js';
import { resource, tenant } from '@metad/kinds';
import { eventClassesOf } from '@metad/kinds/projections';
import { SideEffects } from './side-effects.js';

const one = partitionId(1);
const { TenantPlaced } = eventClassesOf(tenant);
const { ResourceAssigned } = eventClassesOf(resource);

function effectsOver(fails = false) {
  const log = new AppliedLog(partitionsUpTo(1));
  log.append(one, placed('acme', 'eu-1'));
  log.append(one, assigned('acme', 'db-1', 'node-1'));
  log.append(one, assigned('acme', 'db-1', 'node-2'));
  const events: object[] = [];
  const troubles: string[] = [];
  const bus = {
    isHeard: () => true,
    publish: (event: object) => {
      events.push(event);
      if (fails) throw new Error('no');
    },
  };
  const effects = new SideEffects(bus, allDefinitions, {
    onTrouble: (reason) => troubles.push(reason),
  });
  const entries = [1, 2, 3].map((at) => log.entryAt(one, logIndex(at)));
  return { effects, entries, events, troubles };
}

describe('side effects', () => {
  it('get instances of the event classes', () => {
    const { effects, entries, events } = effectsOver();
    effects.publish(entries);
    expect(events.map((event) => event.constructor)).toEqual([
      TenantPlaced,
      ResourceAssigned,
      ResourceAssigned,
    ]);
    expect(events[0]).toMatchObject({ type: 'TenantPlaced', data: { tenantId: 'acme' } });
  });

  it('get every event once, however often a projection reads it', () => {
    const { effects, entries, events } = effectsOver();
    effects.publish(entries.slice(0, 2));
    effects.publish(entries);
    expect(events).toHaveLength(3);
  });

  it('may fail without harm', () => {
    const { effects, entries, troubles } = effectsOver(true);
    effects.publish(entries);
    expect(troubles).toHaveLength(3);
  });
});
