import { Inject, Injectable } from '@nestjs/common';
import { QueryBus } from '@nestjs/cqrs';
import { z } from 'zod';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { ReplicaLocator } from '../../consensus/replicas/replica-locator.js';
import { ListForPeerQuery } from '../../transport/list-for-peer.query.js';
import type { LinkCheckReply } from '../../projection/node-projection-ports.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { PeerOperation } from '../admin-operation.js';
import { memberNameSchema } from '../schemas.js';

const checkLinkBody = z.strictObject({ node: memberNameSchema, isWithdrawn: z.boolean() });
const noteFailuresBody = z.object({
  node: memberNameSchema,
  partitions: z.array(z.int()),
  failures: z.array(z.object({ projection: z.string().nullable(), reason: z.string() })),
});
const queryBody = z.strictObject({
  namespace: z.string(),
  name: z.string(),
  request: z.record(z.string(), z.unknown()),
});

/** Serves the nodes that cannot use PostgreSQL; see `DatabaseLinkMonitor` and `DatabaseFailureMonitor`. */
@Injectable()
export class TableAccessOperations {
  constructor(
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
    private readonly nodeInfo: LocalNodeInfo,
    private readonly directory: PartitionDirectory,
    private readonly locator: ReplicaLocator,
    private readonly queryBus: QueryBus,
  ) {}

  /** Records whether the sender has withdrawn, and reports whether this node can take its lists. */
  @PeerOperation('tables.check-link', checkLinkBody)
  async checkLink({ node, isWithdrawn }: z.infer<typeof checkLinkBody>): Promise<LinkCheckReply> {
    const { projections, directory } = this;
    if (projections === null || !directory.known) return { isUsable: false };
    const isMember = directory.members().some((member) => member === node);
    if (isMember) projections.noteWithdrawal(node, isWithdrawn);
    return { isUsable: this.nodeInfo.state === 'serving' && (await projections.checkLink()) };
  }

  @PeerOperation('tables.note-failures', noteFailuresBody)
  noteFailures({ node, ...notice }: z.infer<typeof noteFailuresBody>): object {
    const { projections, directory } = this;
    if (directory.known && directory.members().some((member) => member === node))
      projections?.failures.noteFailuresOf(node, notice);
    return {};
  }

  @PeerOperation('tables.query', queryBody)
  query({ namespace, name, request }: z.infer<typeof queryBody>): Promise<object> {
    this.locator.requireStarted();
    return this.queryBus.execute(new ListForPeerQuery(namespace, name, request));
  }
}
