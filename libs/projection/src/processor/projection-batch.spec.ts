import { expect, it } from '@jest/globals';
import { CommittedEvent, KindEvent } from '@metad/eventsourcing';
import { ProjectionBatch } from './projection-batch.js';

it("gives a projection the event's own properties, whatever an application's class hides", () => {
  @KindEvent('door')
  class Opened extends CommittedEvent {
    readonly reason = 'hidden';
    get origin() {
      return 'the wind';
    }
  }
  const events = [];
  const batch = new ProjectionBatch({ publish: (event) => events.push(event) });
  for (const origin of [{ correlationId: 'c1' }, undefined]) {
    const change = { kind: 'door', type: Opened.name, origin };
    batch.applyChange({ definition: {} }, { checkpoint() {} }, change, {
      changes: [change],
      reason: 'a draught',
    });
  }
  expect(events.map(({ origin, reason }) => [origin, reason])).toEqual([
    [{ correlationId: 'c1' }, 'a draught'],
    [undefined, 'a draught'],
  ]);
});
