import type { KindRecord, MetadClient } from '@metad/client';
import { InjectMetadataClient } from '@metad/client/nest';
import { Reconciler } from '@metad/client/nest/coordination';
import { CustomerKind, ProjectKind } from './metad-kinds.js';
import { namespaceOf } from './namespaces.js';

/** Gives each new customer a first project, in the customer's own namespace. */
@Reconciler(CustomerKind, { name: 'seed' })
export class Seeder {
  constructor(@InjectMetadataClient() private readonly metad: MetadClient) {}

  async reconcile({ id, data }: KindRecord<typeof CustomerKind>) {
    // Calls are repeated, and a later put would revive the namespace of a customer who has left.
    if (!data.status?.seeded)
      await this.metad.in(namespaceOf(id)).kind(ProjectKind).put({ project: 'main' });
    return { status: { seeded: true } };
  }
}
