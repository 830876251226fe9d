// A read model over all namespaces that has the option `isolate`, and a total that all customers share.
import 'reflect-metadata';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { ReadModel } from '@metad/client/read-model';
import { eventually } from '../../../fixtures/eventually.js';
import { RESOURCE_EVENTS } from './model-rig.js';

/** An existing resource. Its `trail` lists the nodes that it has had, and so shows the order of the events. */
@Entity()
export class Usage {
  @PrimaryColumn('text') namespace: string;
  @PrimaryColumn('text') id: string;
  @Column('varchar', { length: 8 }) node: string;
  @Column('text') trail: string;
}

@Entity()
export class Total {
  @PrimaryColumn('text') name: string;
  @Column('integer') count: number;
}

/**
 * Unless `hooks.isMended` is set, the handler throws for the node `bad`, never returns for the node `hang`,
 * and puts a row that PostgreSQL rejects for a long name. `hooks.before` runs before each event. The model
 * removes a row only when it receives the deletion, so `onErased` and `onNamespaceErased` remove nothing.
 */
export function usageModel({ hooks = {} as any, ...options }: any = {}) {
  const declared = {
    name: 'usage',
    version: 1,
    entities: [Usage, Total],
    shared: [Total],
    needs: 'history',
    over: '_all',
    isolate: true,
    ...options,
  };

  @ReadModel(declared)
  @EventsHandler(...RESOURCE_EVENTS)
  class CountUsage {
    async handle({ change }, tables) {
      const { namespace, id, record } = change;
      await hooks.before?.(change, tables);
      if (record === null) return tables.delete(Usage, { namespace, id });
      const node = hooks.isMended ? record.data.node.slice(0, 8) : record.data.node;
      const total = await tables.get(Total, { name: 'all' });
      tables.put(Total, { name: 'all', count: (total?.count ?? 0) + 1 });
      if (node === 'bad' && !hooks.isMended) throw new Error(`cannot bill ${id}`);
      if (node === 'hang' && !hooks.isMended) await new Promise(() => {});
      const before = declared.needs === 'history' && (await tables.get(Usage, { namespace, id }));
      tables.put(Usage, { namespace, id, node, trail: before ? `${before.trail} ${node}` : node });
    }

    onBase({ namespace, id, data: { node } }, _horizon, tables) {
      tables.put(Usage, { namespace, id, node: '', trail: `(${node})` });
    }

    onErased(erasure) {
      return hooks.onErased?.(erasure);
    }

    onNamespaceErased(namespace, tables) {
      return hooks.onNamespaceErased?.(namespace, tables);
    }
  }
  return CountUsage;
}

/** Each argument is `customer@node` or `customer/resource@node`. Returns the position of the last write. */
export async function assign(client, ...assignments: string[]): Promise<string> {
  let position;
  for (const [owner, node] of assignments.map((one) => one.split('@'))) {
    const [customer, resourceId = 'db'] = owner.split('/');
    const data = { tenantId: 't', resourceId, node };
    ({ position } = await client.in(customer).command('AssignResource', data));
  }
  return position;
}

export const release = (client, customer: string, resourceId = 'db') =>
  client.in(customer).command('ReleaseResource', { tenantId: 't', resourceId });

/** Returns the live rows as `customer: trail`. */
export async function trailsOf(handle): Promise<string[]> {
  const rows = await handle.repository(Usage).find({ order: { namespace: 'ASC', id: 'ASC' } });
  return rows.map(({ namespace, trail }) => `${namespace}: ${trail}`);
}

export const totalOf = async (handle): Promise<number> =>
  (await handle.repository(Total).findOneBy({ name: 'all' })).count;

/** Waits until exactly these namespaces are parked, with these numbers of events. Returns the status. */
export const untilParked = (handle, expected: Record<string, number>) =>
  eventually(`${JSON.stringify(expected)} is parked`, async () => {
    const status = await handle.status();
    const { parked = [] } = status;
    const isExpected = parked.every(({ namespace, events }) => expected[namespace] === events);
    return isExpected && parked.length === Object.keys(expected).length && status;
  });
