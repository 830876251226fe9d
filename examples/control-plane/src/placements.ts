import type { ResourceRecord } from '@metad/client';
import { ResourceAssigned } from '@metad/client/cqrs';
import {
  ReadModel,
  type Erasure,
  type ReadModelHandler,
  type Tables,
} from '@metad/client/read-model';
import { EventsHandler } from '@nestjs/cqrs';
import { Entity, PrimaryColumn } from 'typeorm';

@Entity()
export class Placement {
  @PrimaryColumn('text') workload!: string;
  @PrimaryColumn('timestamptz') since!: Date;
  @PrimaryColumn('text') machine!: string;
}

/** The application's read model, which has one row for every placement and move. */
@ReadModel({ name: 'placements', version: 1, entities: [Placement], needs: 'history' })
@EventsHandler(ResourceAssigned)
export class Placements implements ReadModelHandler {
  handle({ data, change }: ResourceAssigned, tables: Tables): void {
    tables.put(Placement, {
      workload: change.id,
      since: new Date(change.time),
      machine: data.node,
    });
  }

  onBase({ id, data, updatedAt }: ResourceRecord, _horizon: Date, tables: Tables): void {
    tables.put(Placement, { workload: id, since: new Date(updatedAt), machine: data.node });
  }

  async onErased({ id }: Erasure, tables: Tables): Promise<void> {
    await (await tables.manager()).delete(Placement, { workload: id });
  }
}
