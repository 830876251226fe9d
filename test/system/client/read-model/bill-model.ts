// A read model that bills the customers of all namespaces.
import 'reflect-metadata';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { ReadModel } from '@metad/client/read-model';
import { RESOURCE_EVENTS } from './model-rig.js';

/** How often a customer's resource has been assigned. */
@Entity()
export class Line {
  @PrimaryColumn('text', { name: 'namespace' }) customer: string;
  @PrimaryColumn('text') id: string;
  @Column('integer') count: number;
}

/** The hooks run before each event and each erasure of a namespace, and may throw. `without` lists the methods to omit. */
export function billModel({ hooks = {}, without = [], ...options }: any = {}) {
  const declared = {
    name: 'bill',
    version: 1,
    entities: [Line],
    needs: 'history',
    over: '_all',
    ...options,
  };
  if (declared.over === undefined) delete declared.over;

  @ReadModel(declared)
  @EventsHandler(...RESOURCE_EVENTS)
  class Bill {
    async handle({ change: { namespace: customer, id, record } }, tables) {
      await hooks.before?.(customer);
      if (record === null) return;
      const count = ((await tables.get(Line, { customer, id }))?.count ?? 0) + 1;
      tables.put(Line, { customer, id, count });
    }

    onBase({ namespace: customer, id }, _horizon, tables) {
      tables.put(Line, { customer, id, count: 0 });
    }

    onErased({ namespace: customer, id }, tables) {
      tables.delete(Line, { customer, id });
    }

    async onNamespaceErased(customer, tables) {
      await hooks.beforeErasure?.(customer);
      await (await tables.manager()).delete(Line, { customer });
    }
  }
  for (const method of without) delete Bill.prototype[method];
  return Bill;
}

/** Returns the live rows as `customer*count`. */
export async function billsOf(handle): Promise<string[]> {
  const rows = await handle.repository(Line).find({ order: { customer: 'ASC', id: 'ASC' } });
  return rows.map(({ customer, count }) => `${customer}*${count}`);
}

/** Assigns the resource of each customer, which counts once. Returns the position of the last write. */
export async function use(client, node: string, ...customers: string[]): Promise<string> {
  let position;
  for (const customer of customers) {
    const data = { tenantId: 'db', resourceId: 'db', node };
    ({ position } = await client.in(customer).command('AssignResource', data));
  }
  return position;
}

export const leave = (client, customer: string) =>
  client.in(customer).command('ReleaseResource', { tenantId: 'db', resourceId: 'db' });
