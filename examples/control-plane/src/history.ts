import { HistoryLost, ResourceAssigned } from '@metad/client/cqrs';
import { repositoryInCheckpointTransaction } from '@metad/client/typeorm';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, DataSource, Entity, PrimaryGeneratedColumn } from 'typeorm';

@Entity()
export class Placement {
  @PrimaryGeneratedColumn() id!: number;
  @Column('text') workload!: string;
  @Column('text') machine!: string;
  @Column('timestamptz') since!: Date;
}

/** Maintains the application's read model, which has one row for every placement and move. */
@EventsHandler(ResourceAssigned, HistoryLost)
export class History {
  constructor(private readonly dataSource: DataSource) {}

  async handle(event: ResourceAssigned | HistoryLost): Promise<void> {
    const placements = repositoryInCheckpointTransaction(this.dataSource.getRepository(Placement));
    if (event instanceof HistoryLost) return placements.clear();
    const { tenantId, resourceId, node: machine } = event.data;
    const since = new Date(event.change.time);
    await placements.insert({ workload: `${tenantId}/${resourceId}`, machine, since });
  }
}
