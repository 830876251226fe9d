import { ReadModel, type ReadModelHandler, type Tables } from '@metad/client/read-model';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, Index, PrimaryColumn } from 'typeorm';
import {
  CustomerChanged,
  CustomerDeleted,
  DatacenterChanged,
  DatacenterDeleted,
  VolumeChanged,
  VolumeDeleted,
  type CustomerEvent,
  type DatacenterEvent,
  type VolumeEvent,
} from './events.js';

@Entity()
class Customer {
  @PrimaryColumn('text') id!: string;
  @Column('text') company!: string;
}

@Entity()
class Datacenter {
  @PrimaryColumn('text') id!: string;
  @Column('text') city!: string;
}

@Entity()
@Index(['city', 'company'])
export class Item {
  @PrimaryColumn('text') id!: string;
  @Column('integer') gb!: number;
  @Index() @Column('text') customer!: string;
  @Column('text', { nullable: true }) company!: string | null;
  @Index() @Column('text') datacenter!: string;
  @Column('text', { nullable: true }) city!: string | null;
}

/**
 * Joins each volume with its customer and its datacenter, so that one index covers fields of both.
 * Records arrive in any order, so a volume may come before the other two. The kinds' rules keep
 * those from being deleted while the volume exists.
 */
@ReadModel({
  name: 'inventory',
  version: 1,
  entities: [Customer, Datacenter, Item],
  needs: 'records',
})
@EventsHandler(
  CustomerChanged,
  CustomerDeleted,
  DatacenterChanged,
  DatacenterDeleted,
  VolumeChanged,
  VolumeDeleted,
)
export class Inventory implements ReadModelHandler {
  async handle(event: CustomerEvent | DatacenterEvent | VolumeEvent, tables: Tables) {
    const { id } = event.change;
    if (event instanceof VolumeChanged) {
      const { customer, datacenter, sizeGb: gb } = event.data;
      const company = (await tables.get(Customer, { id: customer }))?.company;
      const city = (await tables.get(Datacenter, { id: datacenter }))?.city;
      tables.put(Item, { id, gb, customer, company, datacenter, city });
    } else if (event instanceof CustomerChanged) {
      const { company } = event.data;
      tables.put(Customer, { id, company });
      await (await tables.manager()).update(Item, { customer: id }, { company });
    } else if (event instanceof DatacenterChanged) {
      const { city } = event.data;
      tables.put(Datacenter, { id, city });
      await (await tables.manager()).update(Item, { datacenter: id }, { city });
    } else if (event instanceof VolumeDeleted) {
      tables.delete(Item, { id });
    } else if (event instanceof CustomerDeleted) {
      tables.delete(Customer, { id });
    } else {
      tables.delete(Datacenter, { id });
    }
  }
}
