import { Inject, Injectable } from '@nestjs/common';
import type { Configuration } from '@metad/settings/configuration.js';
import { NODE_CONFIGURATION_TOKEN, SERVER_VERSION_TOKEN } from './tokens.js';

/**
 * The lifecycle state of a node. A `drained` node still replicates, but it
 * leads no partition and accepts no new requests.
 */
export type NodeLifecycleState = 'starting' | 'serving' | 'draining' | 'drained' | 'stopping';

/** The identity and state of this node, as shown by `node.describe` and the dashboard. */
@Injectable()
export class LocalNodeInfo {
  readonly node: string;
  readonly cluster: string;
  readonly startedAt = new Date().toISOString();
  readonly pid = process.pid;
  state: NodeLifecycleState = 'starting';
  /** The reason why a starting node cannot join, found or serve a cluster yet. */
  waitingReason: string | undefined;
  /** Base URL of the HTTP API. It is empty until the node listens. */
  http = '';

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) { node, cluster }: Configuration,
    @Inject(SERVER_VERSION_TOKEN) readonly version: string,
  ) {
    this.node = node;
    this.cluster = cluster;
  }
}
