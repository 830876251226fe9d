import { ReadModel, type ReadModelHandler, type Tables } from '@metad/client/read-model';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, Index, PrimaryColumn } from 'typeorm';
import { CustomerChanged, CustomerDeleted, VolumeChanged, VolumeDeleted } from './metad-cqrs.js';
import { FLEET, namespaceOf } from './namespaces.js';

@Entity()
class Owner {
  @PrimaryColumn('text') namespace!: string;
  @Column('text') company!: string;
}

@Entity()
export class Item {
  @PrimaryColumn('text') namespace!: string;
  @PrimaryColumn('text') volume!: string;
  @Column('integer') gb!: number;
  @Column('text', { nullable: true }) company!: string | null;
  @Index({ type: 'gin' }) @Column('text', { array: true, select: false }) words!: string[];
}

export const wordsOf = (text: string): string[] => text.toLowerCase().match(/[\p{L}\d]+/gu) ?? [];

type Event = CustomerChanged | CustomerDeleted | VolumeChanged | VolumeDeleted;

/**
 * Joins each volume with its customer in the fleet, and indexes the words of its id and description.
 * Namespaces have no common order, so a volume may arrive before its customer.
 */
@ReadModel({
  name: 'inventory',
  version: 1,
  entities: [Owner, Item],
  needs: 'records',
  over: '_all',
  isolate: true,
})
@EventsHandler(CustomerChanged, CustomerDeleted, VolumeChanged, VolumeDeleted)
export class Inventory implements ReadModelHandler {
  async handle(event: Event, tables: Tables) {
    const { namespace, id } = event.change;
    if (event instanceof VolumeChanged) {
      const { sizeGb: gb, description } = event.data;
      const company = (await tables.get(Owner, { namespace }))?.company;
      const words = wordsOf(`${id} ${description}`);
      tables.put(Item, { namespace, volume: id, gb, company, words });
    } else if (event instanceof VolumeDeleted) {
      tables.delete(Item, { namespace, volume: id });
    } else if (namespace === FLEET) {
      // Every namespace has every kind, but only the fleet's records describe customers.
      const key = { namespace: namespaceOf(id) };
      const company = event instanceof CustomerChanged ? event.data.company : null;
      if (company === null) tables.delete(Owner, key);
      else tables.put(Owner, { ...key, company });
      await (await tables.manager()).update(Item, key, { company });
    }
  }
}
