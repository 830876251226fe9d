import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { ChangeOperation, EMPTY_BODY_SCHEMA, ReadOperation } from '../admin-operation.js';
import { memberNameSchema, partitionNumberSchema, pinnedVotersSchema } from '../schemas.js';
import { MemberAdministration } from './member-administration.js';

const memberBody = z.strictObject({ node: memberNameSchema });
const changeBody = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('ExpectMember'), node: memberNameSchema }),
  z.strictObject({
    type: z.literal('DismissMember'),
    node: memberNameSchema,
    returns: z.boolean(),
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

  @ReadOperation('member.list', EMPTY_BODY_SCHEMA)
  list(): Promise<object> {
    return this.members.list();
  }

  @ChangeOperation('member.add', memberBody)
  add({ node }: z.infer<typeof memberBody>): Promise<object> {
    return this.members.change({ type: 'ExpectMember', node });
  }

  @ChangeOperation('member.remove', memberBody)
  remove({ node }: z.infer<typeof memberBody>): Promise<object> {
    return this.members.change({ type: 'DismissMember', node, returns: false });
  }

  @ChangeOperation('member.replace', memberBody)
  replace({ node }: z.infer<typeof memberBody>): Promise<object> {
    return this.members.change({ type: 'DismissMember', node, returns: true });
  }

  /** Handles a membership change that another node forwarded to the system partition's leader. */
  @ChangeOperation('member.change', changeBody)
  change(body: z.infer<typeof changeBody>): Promise<object> {
    return this.members.changeAsLeader(body);
  }
}
