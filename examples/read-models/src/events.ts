import { eventsOf } from '@metad/client/cqrs';
import { CustomerKind, DatacenterKind, VolumeKind } from './metad-kinds.js';

export const { CustomerChanged, CustomerDeleted } = eventsOf(CustomerKind);
export const { DatacenterChanged, DatacenterDeleted } = eventsOf(DatacenterKind);
export const { VolumeChanged, VolumeDeleted } = eventsOf(VolumeKind);

export type CustomerEvent = InstanceType<typeof CustomerChanged | typeof CustomerDeleted>;
export type DatacenterEvent = InstanceType<typeof DatacenterChanged | typeof DatacenterDeleted>;
export type VolumeEvent = InstanceType<typeof VolumeChanged | typeof VolumeDeleted>;
