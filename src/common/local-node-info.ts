import { Inject, Injectable } from '@nestjs/common';
import type { Configuration } from '../config/configuration.js';
import { CONFIGURATION, VERSION } from './tokens.js';

/**
 * The lifecycle state of a node. A `drained` node still replicates, but at an operator's request it
 * leads no partition and accepts no new requests.
 */
export type NodeState = 'starting' | 'serving' | 'draining' | 'drained' | 'stopping';

/** The identity and state of this node, as shown by `node.describe` and the dashboard. */
@Injectable()
export class LocalNodeInfo {
  readonly node: string;
  readonly cluster: string;
  readonly startedAt = new Date().toISOString();
  readonly pid = process.pid;
  state: NodeState = 'starting';
  /** Base URL of the HTTP API. It is empty until the node listens. */
  http = '';

  constructor(
    @Inject(CONFIGURATION) { node, cluster }: Configuration,
    @Inject(VERSION) readonly version: string,
  ) {
    this.node = node;
    this.cluster = cluster;
  }
}
