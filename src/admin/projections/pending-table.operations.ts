import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { delay, type Clock } from '@metad/foundation';
import { viewNameForKind } from '@metad/kinds';
import { addsComputedField } from '@metad/kinds/projections';
import { CLOCK } from '../../common/tokens.js';
import type { PendingTableStatus } from '../../consensus/kind-changes/pending-tables.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { PeerOperation } from '../admin-operation.js';

const changeBody = z.object({ kind: z.string().max(64), generation: z.int() });
/** A node that has not learned of a change within this time does not delay the change. */
const learnMsMax = 1_000;
const pollIntervalMs = 20;

/** Reports whether a pending change to a kind should wait for this node's table. */
@Injectable()
export class PendingTableOperations {
  constructor(
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
    private readonly kinds: KnownKinds,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  @PeerOperation('projection.pending-table', changeBody)
  async status({ kind, generation }: z.infer<typeof changeBody>): Promise<PendingTableStatus> {
    const { projections, kinds, clock } = this;
    if (projections === null) return { isBuilding: false };
    const endsAt = clock.monotonic() + learnMsMax;
    while (kinds.now.generation < generation && clock.monotonic() < endsAt) {
      await delay(clock, pollIntervalMs);
    }
    const rules = kinds.registry.kind(kind);
    if (!rules?.next || !addsComputedField(rules.declaration, rules.next.declaration)) {
      return { isBuilding: false };
    }
    return { isBuilding: await projections.isBuilding(viewNameForKind({ kind })) };
  }
}
