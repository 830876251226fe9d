import { Injectable } from '@nestjs/common';
import type { KeysReply } from '@metad/contract';
import { parseKeysRequest } from '@metad/contract/requests';
import { keysOfCommands } from '@metad/kinds/rules';
import { KindsRefresher } from '../consensus/kinds/kinds-refresher.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import type { NatsRequest } from '../transport/nats/nats-request.js';

/**
 * Answers a `KeysRequest`. The request is no command, so it passes neither the admission nor an
 * application's guards. The reply has only names and partitions that the replies to commands would show too.
 */
@Injectable()
export class KeysResponder {
  constructor(
    private readonly kinds: KnownKinds,
    private readonly kindsRefresher: KindsRefresher,
    private readonly directory: PartitionDirectory,
  ) {}

  /** Never rejects. */
  async answer(request: NatsRequest): Promise<void> {
    try {
      const { keysOf } = parseKeysRequest(request.read().value);
      const { registry } = this.kinds.now;
      if (keysOf.some((name) => (registry.command(name) ?? registry.kind(name)) === null))
        await this.kindsRefresher.refresh();
      request.reply({
        featureLevel: this.directory.cluster().featureLevel,
        gathered: this.directory.isGathered(request.names[0] ?? ''),
        kinds: keysOfCommands(this.kinds.now.registry, keysOf),
        ranges: this.directory.map().data.ranges,
      } satisfies KeysReply);
    } catch (error) {
      request.reject(error);
    }
  }
}
