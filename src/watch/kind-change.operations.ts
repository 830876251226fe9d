import { Injectable } from '@nestjs/common';
import type { KindDeclaration } from '@metad/kinds';
import { z } from 'zod';
import { PeerOperation } from '../admin/admin-operation.js';
import { groupAffectedWatches, type AffectedWatchesReply } from '../admin/watch-filter-warnings.js';
import { WatchSessions } from '@metad/reads';

const watchesBody = z.strictObject({
  declaration: z.looseObject({
    kind: z.string(),
    key: z.array(z.string()),
    fields: z.record(z.string(), z.looseObject({ type: z.string() })),
  }),
});

/** Tells the node that applies a kind what the change would do to this node's watches. */
@Injectable()
export class KindChangeOperations {
  constructor(private readonly sessions: WatchSessions) {}

  @PeerOperation('kind.watches', watchesBody)
  listAffectedWatches(body: z.infer<typeof watchesBody>): AffectedWatchesReply {
    const declaration = body.declaration as unknown as KindDeclaration;
    const affected = this.sessions.list().flatMap(({ filter, namespace }) => {
      const rejection = filter.findRejection(declaration);
      if (rejection === null) return [];
      const { error, hasLostField } = rejection;
      return [{ namespace, reason: error.message, hasLostField, count: 1 }];
    });
    return { items: groupAffectedWatches(affected) };
  }
}
