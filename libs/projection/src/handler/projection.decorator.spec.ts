import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import { DiscoveryModule } from '@nestjs/core';
import { EventsHandler } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import { CommittedEvent } from '@metad/eventsourcing';
import { ProjectionRegistry } from './projection-registry.js';
import { handledEventsOf, Projection, getProjectionDefinition } from './projection.decorator.js';

class Opened extends CommittedEvent {}
class Closed extends CommittedEvent {}

@Projection({ name: 'door', tables: [] })
@EventsHandler(Opened, Closed)
class DoorProjection {
  handle() {}
}

@EventsHandler(CommittedEvent)
@Projection({ name: 'all', tables: [] })
class EveryEventProjection {
  handle() {}
}

@EventsHandler(Opened)
class Bell {
  handle() {}
}

describe('@Projection', () => {
  it('knows the key under which @EventsHandler stores its events', () => {
    expect(handledEventsOf(Bell)).toEqual([Opened]);
  });

  it('subscribes to the events that @EventsHandler lists', () => {
    const definition = getProjectionDefinition(new DoorProjection());
    expect(definition).toMatchObject({ name: 'door' });
    expect(definition?.events).toEqual(new Set(['Opened', 'Closed']));
    expect(getProjectionDefinition(new EveryEventProjection())?.events).toBeNull();
  });

  it('requires @EventsHandler', () => {
    @Projection({ name: 'deaf', tables: [] })
    class Deaf {
      handle() {}
    }
    expect(() => getProjectionDefinition(new Deaf())).toThrow('needs @EventsHandler');
  });

  it('is found by discovery, unlike other event handlers', async () => {
    const module = await Test.createTestingModule({
      imports: [DiscoveryModule],
      providers: [DoorProjection, EveryEventProjection, Bell, ProjectionRegistry],
    }).compile();
    const definitions = module.get(ProjectionRegistry).definitions();
    expect(definitions.map(({ name }) => name)).toEqual(['all', 'door']);
  });
});
