import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { JoinHandshake } from '@metad/raft';
import type { ClusterClock } from '../common/cluster-clock.js';
import { LocalNodeInfo } from '../common/local-node-info.js';
import { CLOCK } from '../common/tokens.js';
import { FeatureLevelRaiser } from '../consensus/feature-level/feature-level-raiser.js';
import { RulesAgreement } from '../consensus/rules/rules-agreement.js';
import { MembershipReconciler } from '../consensus/membership/membership-reconciler.js';
import { PeerHandshake } from '../consensus/joining/peer-handshake.js';
import {
  MutatingAdminOperation,
  EMPTY_BODY_SCHEMA,
  ReadOnlyAdminOperation,
} from './admin-operation.js';
import { SetupRevisionTracker } from './setup-revision-tracker.js';

const name = z.string().regex(/^[A-Za-z0-9_-]{1,64}$/);
const helloBody = z.looseObject({
  node: name,
  identity: z.string().regex(/^[0-9a-f]{24}$/),
  hasLog: z.boolean(),
  incarnation: z.string().max(64).nullable().default(null),
  former: z.array(z.string()).max(64).default([]),
});
const rulesBody = z.strictObject({
  node: name,
  zone: name.nullable(),
  rules: z.record(z.string(), z.string()),
});

/**
 * Describes this node to operators and peers. `DrainOperations`, `SettingsOperations` and
 * `NodeReportOperations`, which belong to higher layers, implement the other `node.*` operations.
 */
@Injectable()
export class NodeOperations {
  constructor(
    private readonly nodeInfo: LocalNodeInfo,
    private readonly levels: FeatureLevelRaiser,
    private readonly handshake: PeerHandshake,
    private readonly membership: MembershipReconciler,
    private readonly rulesAgreement: RulesAgreement,
    private readonly setupRevision: SetupRevisionTracker,
    @Inject(CLOCK) private readonly clock: ClusterClock,
  ) {}

  /**
   * Answers a peer's `node.hello` handshake. A handshake from a peer with an empty data directory
   * also serves as a request to join the cluster.
   */
  @ReadOnlyAdminOperation('node.hello', helloBody)
  hello(peer: z.infer<typeof helloBody>): JoinHandshake {
    this.membership.recordHello(peer);
    return this.handshake.hello();
  }

  @ReadOnlyAdminOperation('node.describe', EMPTY_BODY_SCHEMA)
  describe(): object {
    const setup = this.setupRevision.compare();
    return { ...this.nodeInfo, ...this.levels.own(), ...(setup && { setup }) };
  }

  /** Returns the wall-clock time of this node. */
  @ReadOnlyAdminOperation('node.clock', EMPTY_BODY_SCHEMA)
  time(): object {
    return this.clock.reading();
  }

  /**
   * Records a fingerprint of the application-defined business logic in a peer's binary, so that the
   * cluster can detect nodes that run different code. Runs on the system partition's leader.
   */
  @MutatingAdminOperation('node.rules', rulesBody)
  async rules(body: z.infer<typeof rulesBody>): Promise<object> {
    await this.rulesAgreement.register(body);
    return {};
  }
}
