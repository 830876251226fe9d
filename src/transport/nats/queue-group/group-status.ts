import { NAME_PATTERN } from '@metad/contract';
import { z } from 'zod';

/** The name of the queue in which the nodes subscribe, until one of them goes silent. */
export const QUEUE = 'metad';

/** A peer that has not answered for this many ticks is silent. Its last lease has run out by then. */
export const silentTicksMin = 6;

const namesMax = 256;
const names = z.array(z.string().regex(NAME_PATTERN)).max(namesMax);

/** What a node reports about its queue group, in every request to a peer and in every reply. */
export const groupStatusSchema = z.object({
  /** The node's group. The node has given up its leases for all earlier groups. */
  group: z.int().min(0),
  /** True if no lease that the node has granted for an earlier group can still be in use. */
  isCleared: z.boolean(),
  /** True if the node has subscriptions in its group. */
  isListening: z.boolean(),
  /** False if the broker does not let the node subscribe in a numbered group. */
  mayMove: z.boolean(),
  /** How long the node uses a lease after it has asked for it. */
  leaseMs: z.int().min(1).max(3_600_000),
  /** The peers that do not answer although the broker has their subscriptions. */
  silent: names,
  /** Those silent peers that were listening in the node's group when they last reported. */
  stranded: names,
  /** The id of the node's nats-server. Absent while the node has no connection. */
  brokerId: z.string().max(256).optional(),
  /** The peers that answer the node over a link that is not cut. */
  reached: names,
  /** True if the node subscribes to the shared subjects, and not only to those of a leader. */
  isServing: z.boolean(),
});

export type GroupStatus = z.infer<typeof groupStatusSchema>;

/** True if a node with this status grants `peer` a lease for `group`. */
export const grantsLease = (status: GroupStatus, peer: string, group: number): boolean =>
  status.group === group && status.isCleared && !status.silent.includes(peer);

/**
 * An odd group has its number in the name of its queue. An even group has the plain name, to which
 * the nodes return if the broker's permissions allow no other.
 */
export const isNumbered = (group: number): boolean => group % 2 === 1;

export const queueNameOf = (plainName: string, group: number): string =>
  isNumbered(group) ? `${plainName}-${group}` : plainName;
