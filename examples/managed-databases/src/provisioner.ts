import type { KindRecord, ReconcileContext } from '@metad/client';
import { Reconciler } from '@metad/client/nest/coordination';
import { Cloud } from './cloud.js';
import { DatabaseKind, NodeKind } from './metad-kinds.js';

type Database = KindRecord<typeof DatabaseKind>;

@Reconciler(DatabaseKind, { name: 'provisioner', finalizer: 'servers' })
export class Provisioner {
  constructor(private readonly cloud: Cloud) {}

  // A database includes its nodes, so this also runs after each edit of a node.
  async reconcile({ id, data }: Database, { client }: ReconcileContext): Promise<void> {
    const { org, project, name: database, region, sizeGb, minReplicas: replicas } = data;
    const nodes = await client
      .kind(NodeKind)
      .list({ org, project, database }, { consistency: 'linearizable' });
    const primary = nodes.find((node) => node.data.role === 'primary')?.data.host;
    await this.cloud.provision(id, { region, sizeGb, replicas, primary });
  }

  finalize({ id }: Database): Promise<void> {
    return this.cloud.destroy(id);
  }
}
