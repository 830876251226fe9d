import type { RecordBody } from '@metad/contract';
import type {
  CommandsOf,
  EventsOf,
  FiltersOf,
  instance,
  KeyOf,
  KindDeclaration,
  RecordDataOf,
  resource,
  tenant,
} from '@metad/kinds';

export type RecordOf<K extends KindDeclaration> = RecordBody<RecordDataOf<K>>;

export interface Get<K extends KindDeclaration> {
  params: KeyOf<K>;
  item: RecordOf<K>;
}
export interface List<K extends KindDeclaration> {
  params: FiltersOf<K>;
  items: RecordOf<K>;
}

export type TenantRecord = RecordOf<typeof tenant>;
export type ResourceRecord = RecordOf<typeof resource>;
export type InstanceRecord = RecordOf<typeof instance>;

export interface ServiceRecord {
  readonly service: string;
  readonly instances: number;
}

/** Commands whose `data` types are derived from the declarations of the built-in kinds. */
export type BuiltInKindCommands = CommandsOf<typeof tenant> &
  CommandsOf<typeof resource> &
  CommandsOf<typeof instance>;

/** Events whose `data` types are derived from the declarations of the built-in kinds. */
export type BuiltInKindEvents = EventsOf<typeof tenant> &
  EventsOf<typeof resource> &
  EventsOf<typeof instance>;

export interface BuiltInKindQueries {
  GetTenant: Get<typeof tenant>;
  ListTenants: List<typeof tenant>;
  GetResource: Get<typeof resource>;
  ListResources: List<typeof resource>;
  GetInstance: Get<typeof instance>;
  ListInstances: List<typeof instance>;
  ListServices: { params: Readonly<Record<string, never>>; items: ServiceRecord };
}

export interface InstanceRenewalCommands {
  RenewInstances: { readonly service: string; readonly instanceIds: readonly string[] };
}
