import type { KindRecord } from '@metad/client';
import { Reconciler } from '@metad/client/nest/coordination';
import { Cloud } from './cloud.js';
import { VolumeKind } from './metad-kinds.js';

type Volume = KindRecord<typeof VolumeKind>;

/** Two customers can use the same id, so the name of a disk includes the namespace. */
const diskOf = ({ namespace, id }: Volume) => `${namespace}/${id}`;

@Reconciler(VolumeKind, { name: 'provision', over: '_all', finalizer: 'disk' })
export class Provisioner {
  constructor(private readonly cloud: Cloud) {}

  async reconcile(volume: Volume) {
    await this.cloud.ensure(diskOf(volume), volume.data.sizeGb);
    return { status: { disk: diskOf(volume) } };
  }

  finalize(volume: Volume) {
    return this.cloud.remove(diskOf(volume));
  }
}
