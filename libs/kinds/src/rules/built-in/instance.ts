import { reject, acceptAndRenewLease } from '@metad/eventsourcing';
import type { Decider } from '@metad/eventsourcing';
import { z } from 'zod';
import { instanceKindDeclaration, recordKeyOf } from '../../index.js';
import { commandRoutingForKind } from '../standard-commands/command-definitions.js';
import { buildKindDefinition } from '../build-kind-definition.js';
import { idSchema } from '../fields.js';
import type { CommandDefinition } from '../kind.js';

const renewedMax = 1_000;

const renewInstances = z.strictObject({
  service: idSchema,
  instanceIds: z.array(idSchema).min(1).max(renewedMax, `must not exceed ${renewedMax} entries`),
});
export type RenewInstancesCommandData = z.infer<typeof renewInstances>;

const keysOf = ({ service, instanceIds }: RenewInstancesCommandData): string[] =>
  instanceIds.map((instanceId) => recordKeyOf(instanceKindDeclaration, { service, instanceId }));

/**
 * The `RenewInstances` command, which renews the leases of several service instances. Each lease is
 * renewed independently, and the reply lists the instances that do not exist.
 */
const renewal: CommandDefinition<RenewInstancesCommandData> = {
  ...commandRoutingForKind(instanceKindDeclaration),
  name: 'RenewInstances',
  schema: renewInstances,
  grows: false,
  recordKeys: keysOf,
  report(data, unknownKeys) {
    const keys = keysOf(data);
    const unknown = data.instanceIds.filter((_id, at) => unknownKeys.has(keys[at] as string));
    const renewed = data.instanceIds.length - unknown.length;
    return { type: 'InstancesRenewed', data: { service: data.service, renewed, unknown } };
  },
};

/**
 * Handles lease renewals of service instances. A late renewal still succeeds as long as the log
 * entry that removes the expired instance has not been applied.
 */
const decider: Decider = {
  decide: ({ value }) =>
    value === null
      ? reject('NOT_FOUND', 'record-exists', 'no such instance')
      : acceptAndRenewLease('record'),
  evolve: (value) => value,
};

export const INSTANCE_KIND = buildKindDefinition(instanceKindDeclaration, {
  commands: [renewal as CommandDefinition],
  decider,
});
