import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { AdminReply } from '@metad/contract';
import {
  MutatingAdminOperation,
  EMPTY_BODY_SCHEMA,
  ReadOnlyAdminOperation,
} from '../admin-operation.js';
import { memberNameSchema, partitionNumberSchema, pinnedVotersSchema } from '../schemas.js';
import { MemberAdministration } from './member-administration.js';

const memberBody = z.strictObject({ node: memberNameSchema });
/** If true, the member is dismissed even if it has the only copy of some log entries. */
const acceptHistoryLoss = z.boolean().optional();
const dismissBody = z.strictObject({ node: memberNameSchema, acceptHistoryLoss });
const changeBody = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('ExpectMember'), node: memberNameSchema }),
  z.strictObject({
    type: z.literal('DismissMember'),
    node: memberNameSchema,
    returns: z.boolean(),
    acceptHistoryLoss,
  }),
  z.strictObject({
    type: z.literal('PinVoters'),
    partition: partitionNumberSchema,
    voters: pinnedVotersSchema,
  }),
]);

/** Lists, adds, removes and replaces the members of the cluster. */
@Injectable()
export class MemberOperations {
  constructor(private readonly members: MemberAdministration) {}

  @ReadOnlyAdminOperation('member.list', EMPTY_BODY_SCHEMA)
  list(): Promise<AdminReply<'member.list'>> {
    return this.members.list();
  }

  @MutatingAdminOperation('member.add', memberBody)
  add({ node }: z.infer<typeof memberBody>): Promise<object> {
    return this.members.change({ type: 'ExpectMember', node });
  }

  @MutatingAdminOperation('member.remove', dismissBody)
  remove(body: z.infer<typeof dismissBody>): Promise<object> {
    return this.members.change({ type: 'DismissMember', ...body, returns: false });
  }

  @MutatingAdminOperation('member.replace', dismissBody)
  replace(body: z.infer<typeof dismissBody>): Promise<object> {
    return this.members.change({ type: 'DismissMember', ...body, returns: true });
  }

  /** Handles a membership change that another node forwarded to the system partition's leader. */
  @MutatingAdminOperation('member.change', changeBody)
  change(body: z.infer<typeof changeBody>): Promise<object> {
    return this.members.changeAsLeader(body);
  }
}
