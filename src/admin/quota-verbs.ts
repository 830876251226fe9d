import { MetadError, NAME_RULE, NAME_TOKEN } from '@metad/contract';
import {
  decideSystem,
  DEFAULT_QUOTA,
  EVERY_NAMESPACE,
  namespaceUses,
  type NamespaceQuota,
  type SystemCommand,
} from '@metad/state-machine';
import { z } from 'zod';
import type { Membership } from '../consensus/membership/membership.js';
import type { PartitionMachines } from '../consensus/partition-machines.js';
import type { Quotas } from '../consensus/quotas.js';
import { changes, NOTHING, reads, type AdminRouter } from './admin-router.js';
import type { SystemLeader } from './system-leader.js';

const changeMs = 5_000;
/** A reply stays under the broker's usual payload of 1 MiB. */
const listedMax = 2_000;
const limitMax = 1_000_000_000_000;

const limit = z.enum(Object.keys(DEFAULT_QUOTA) as (keyof NamespaceQuota)[]);
const setting = z.strictObject({
  namespace: z
    .string()
    .refine((text) => text === EVERY_NAMESPACE || NAME_TOKEN.test(text), `${NAME_RULE}, or *`),
  /** What is left out stays as it is; null takes back all that was set. */
  quota: z.partialRecord(limit, z.int().min(0).max(limitMax)).nullable(),
});
type Setting = z.infer<typeof setting>;

interface QuotaSources {
  readonly machines: PartitionMachines;
  readonly quotas: Quotas;
  readonly members: Membership;
  readonly leader: SystemLeader;
}

/** `quota.*`: what namespaces have, and what they may. */
export function registerQuotaVerbs(router: AdminRouter, sources: QuotaSources): void {
  const { machines, quotas, members, leader } = sources;
  const lead = async (body: Setting): Promise<object> => {
    const command: SystemCommand = { type: 'SetQuota', ...body };
    // Below its level, nodes of the program before could not read the command.
    const { refusal } = decideSystem(machines.system.state(), command);
    const result = refusal ?? (await members.propose(command));
    if (result.accepted) return {};
    throw new MetadError('RULE_VIOLATED', result.message, { rule: result.rule });
  };
  const list = async (): Promise<object> => {
    await leader.caughtUp();
    const stores = machines.partitions().map((id) => machines.user(id).records);
    const uses = [{ namespace: EVERY_NAMESPACE }, ...namespaceUses(stores, quotas.named())];
    const left = uses.splice(listedMax).length;
    return { items: uses.map((use) => ({ ...use, quota: quotas.of(use.namespace) })), left };
  };
  router.register('quota', {
    // Whom else the cluster serves is no business of a tenant.
    list: { ...reads(NOTHING, list), isPrivate: true },
    set: changes(setting, async (body) => {
      await leader.do(['quota', 'change', body], changeMs, () => leader.here(() => lead(body)));
      await leader.caughtUp();
      return { namespace: body.namespace, quota: quotas.of(body.namespace) };
    }),
    change: changes(setting, (body) => leader.here(() => lead(body))),
  });
}
